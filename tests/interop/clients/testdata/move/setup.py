"""Fills the OpenBao that a team is to leave, and prints a token with the guide's policy."""

import sys

import hvac

issuer_url, issuer_ca, mover_policy = sys.argv[1:]
client = hvac.Client()

client.sys.enable_secrets_engine("kv", path="legacy")
client.secrets.kv.v1.create_or_update_secret("smtp", {"password": "mail"}, mount_point="legacy")
for mount, path, password in (
    ("kv/prod", "shop/db", "prod-1"),
    ("kv/prod", "shop/db", "prod-2"),
    ("kv/prod", "shop/root", "denied"),
    ("kv/prod", "bank/db", "foreign"),
    ("kv/test", "shop/db", "test-1"),
):
    client.secrets.kv.v2.create_or_update_secret(path, {"password": password}, mount_point=mount)

client.sys.enable_auth_method("jwt", path="ci/jwt")
client.auth.jwt.configure(oidc_discovery_url=issuer_url, oidc_discovery_ca_pem=issuer_ca, path="ci/jwt")
client.write_data(
    "auth/ci/jwt/role/shop",
    data={
        "role_type": "jwt",
        "user_claim": "sub",
        "bound_audiences": "vault",
        "bound_subject": "job",
        "claim_mappings": {"team": "team"},
        "token_policies": "team,no-root,legacy-read",
        "token_ttl": "10m",
        "token_max_ttl": "2h",
    },
)

accessor = client.sys.list_auth_methods()["data"]["ci/jwt/"]["accessor"]
team_policy = """
path "kv/+/data/TEAM/*"     { capabilities = ["read"] }
path "kv/+/metadata/TEAM/*" { capabilities = ["read", "list"] }
path "kv/test/data/TEAM/*"  { capabilities = ["create", "update", "read"] }
path "transit/encrypt/shop" { capabilities = ["update"] }
"""
for name, policy in {
    "team": team_policy.replace("TEAM", "{{identity.entity.aliases." + accessor + ".metadata.team}}"),
    "no-root": 'path "kv/prod/data/+/root" { capabilities = ["deny"] }',
    "legacy-read": 'path "legacy/*" { capabilities = ["read", "list"] }',
    "mover": mover_policy,
}.items():
    client.sys.create_or_update_acl_policy(name, policy)

print(client.auth.token.create(policies=["mover"])["auth"]["client_token"])
