import { Client } from "dsvault";

using vault = new Client();
await vault.put("demo/node", "DB_PASSWORD", "hunter2");
const { value } = await vault.get("demo/node", "DB_PASSWORD");
console.log(value, value.reveal());
