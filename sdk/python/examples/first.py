import dsv

with dsv.Client() as vault:
    vault.put("demo/python", "DB_PASSWORD", "hunter2")
    found = vault.get("demo/python", "DB_PASSWORD")
    print(found.value, found.value.reveal())
