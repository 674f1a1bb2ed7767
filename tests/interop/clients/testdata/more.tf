# Beside the guide's examples: the provider's other ways to read and write.
resource "vault_kv_secret_v2" "copy" {
  mount                = "secret"
  name                 = "infra/copy"
  data_json_wo         = jsonencode({ key = ephemeral.vault_kv_secret_v2.api.data["key"] })
  data_json_wo_version = 1
}

data "vault_kv_secret_v2" "api" {
  mount = "secret"
  name  = "infra/api"
}

resource "vault_kv_secret_v2" "in_state" {
  mount     = "secret"
  name      = "infra/in-state"
  data_json = data.vault_kv_secret_v2.api.data_json
}

resource "vault_generic_secret" "generic" {
  path      = "secret/infra/generic"
  data_json = data.vault_kv_secret_v2.api.data_json
}
