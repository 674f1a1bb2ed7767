import { createHmac } from "node:crypto";
import { Client } from "dsvault";
import express from "express";

const namespace = "demo/express";
const vault = new Client(); // DSV_ADDR, DSV_CA, and a token or a login
let secrets = await vault.environment(namespace);

const app = express();
app.get("/signature/:text", (request, response) => {
  const hmac = createHmac("sha256", secrets.SIGNING_KEY.reveal());
  response.send(hmac.update(request.params.text).digest("hex"));
});
const server = app.listen(process.env.PORT ?? 3000, "127.0.0.1", (error) => {
  if (error) throw error;
  console.log(`http://127.0.0.1:${server.address().port}`);
});

// A new key takes effect without a restart.
for await (const { changes } of vault.watchEnvironment(namespace)) {
  console.log(
    "reloading",
    changes.map((change) => change.key),
  );
  secrets = await vault.environment(namespace).catch((error) => {
    console.error("keeping the old secrets:", error);
    return secrets;
  });
}
