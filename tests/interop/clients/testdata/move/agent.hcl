exit_after_auth = true

auto_auth {
  method "jwt" {
    mount_path = "auth/ci/jwt"
    config = {
      role                     = "shop"
      path                     = "job.jwt"
      remove_jwt_after_reading = false
    }
  }
}

template {
  destination = "passwords.txt"
  contents    = <<END
{{ (secret "kv/prod/shop/db").Data.data.password }} {{ (secret "kv/test/shop/db").Data.data.password }} {{ (secret "legacy/smtp").Data.password }}
END
}
