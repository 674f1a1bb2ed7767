package foreign

import (
	"regexp"

	"github.com/dsvault/dsv/internal/base/lazy"
)

// encryption is a format in which another tool keeps secrets.
type encryption struct {
	tool    string
	decrypt string // how to get the plaintext

	mark  string                // a text that each match contains, so that most values skip the patterns
	file  func() *regexp.Regexp // matches the beginning of a file that is encrypted as a whole
	value func() *regexp.Regexp // matches an encrypted value, alone or in a line of a file
	name  func() *regexp.Regexp // if it is set, value counts only for a secret with such a name
}

// valuePattern returns the pattern for a value that begins with expr, alone or after its name.
func valuePattern(expr string) func() *regexp.Regexp {
	return lazy.Regexp(`(?:^|[=:])\s*["'` + "`" + `]?(?:` + expr + `)`)
}

// filePattern returns the pattern for a file that begins with expr.
func filePattern(expr string) func() *regexp.Regexp { return lazy.Regexp(`^\s*(?:` + expr + `)`) }

const b64 = `[A-Za-z0-9+/]`

// sops encrypts a checksum into every file, so its pattern also finds files with few or no encrypted values.
// What it prints as .env has escapes of its own, so the advice is JSON.
var sops = &encryption{
	tool: "sops", decrypt: "sops -d --output-type json FILE | dsvctl secret import -",
	mark: "ENC[", value: lazy.Regexp(`ENC\[\s*AES256_GCM\W+data\s*:`),
}

// dotenvxPrefix is followed by the version of the format, which is 3 or later.
const dotenvxPrefix = "DOTENV-CIPHERTEXT-"

var dotenvx = &encryption{
	tool: "dotenvx", decrypt: "dotenvx decrypt -f FILE",
	mark: dotenvxPrefix, value: valuePattern(dotenvxPrefix + `\d`),
}

var encryptions = []*encryption{
	sops,
	dotenvx,
	{tool: dotenvx.tool, decrypt: dotenvx.decrypt, mark: "encrypted:", value: valuePattern(`encrypted:` + b64 + `{40}`)},
	{tool: "dotenv-vault", decrypt: "dotenv-vault decrypt KEY", name: lazy.Regexp(`^DOTENV_VAULT_\w+$`), value: lazy.Regexp(`^` + b64 + `{38}`)},
	{tool: "Ansible Vault", decrypt: "ansible-vault decrypt FILE", mark: "$ANSIBLE_VAULT;", value: lazy.Regexp(`\$ANSIBLE_VAULT;\d\.\d;`)},
	{tool: "eyaml", decrypt: "eyaml decrypt -e FILE", mark: "ENC[", value: lazy.Regexp(`ENC\[(?:PKCS7|GPG|KMS|GKMS|VAULT),\s*` + b64)},
	{tool: "ejson", decrypt: "ejson decrypt FILE", mark: "EJ[1:", value: lazy.Regexp(`EJ\[1:` + b64 + `{43}=:`)},
	{tool: "Chef", decrypt: "knife data bag show BAG ITEM --secret-file KEY -F json",
		name: lazy.Regexp(`:encrypted_data$`), value: lazy.Regexp(`^` + b64 + `{20}`)},
	{tool: "Pulumi or Travis CI", decrypt: "pulumi config --show-secrets --json; Travis CI gives no value back",
		name: lazy.Regexp(`(?:^|:)secure$`), value: lazy.Regexp(`^(?:v1:` + b64 + `{16}:|` + b64 + `{40})`)},
	{tool: "Pulumi", decrypt: "pulumi config --show-secrets --json", mark: "v1:", value: valuePattern(`v1:` + b64 + `{16}:` + b64 + `{22}`)},
	{tool: "Doppler", decrypt: "doppler secrets download --no-file --format json", mark: "-",
		file: filePattern(`(?:\d+:)?(?:base64|hex):(?:\d+:)?[A-Za-z0-9+/=]{8,}-` + b64 + `{16,24}-|[0-9a-f]{16}-[0-9a-f]{24}-[0-9a-f]{32}`)},
	{tool: "Rails", decrypt: "bin/rails credentials:show", mark: "==",
		file: filePattern(`[A-Za-z0-9+/=]+--` + b64 + `{16}--` + b64 + `{22}==\s*$`)},
	{tool: "Laravel", decrypt: "php artisan env:decrypt, or Crypt::decryptString", mark: "eyJpdiI6I", value: valuePattern(`eyJpdiI6I` + b64 + `{40}`)},
	{tool: "Symfony", decrypt: "bin/console secrets:decrypt-to-local", mark: "<?php //",
		file: filePattern(`<\?php // [\w-]+\.\w+\.[0-9a-f]{6} on `)},
	{tool: "Jasypt", decrypt: "mvn jasypt:decrypt", mark: "ENC(", value: valuePattern(`ENC\([A-Za-z0-9+/=]{16,}\)`)},
	{tool: "Spring Cloud Config", decrypt: "POST it to /decrypt of the config server", mark: "{cipher}", value: valuePattern(`\{cipher\}\S`)},
	{tool: "Quarkus", decrypt: "take the value from the running application", mark: "${aes-gcm-nopadding::", value: lazy.Regexp(`\$\{aes-gcm-nopadding::`)},
	{tool: "Mule", decrypt: "use its secure properties tool", mark: "![", value: valuePattern(`!\[[A-Za-z0-9+/=]{12,}\]`)},
	{tool: "WebLogic or WebSphere", decrypt: "use the server's own tools", mark: "{", value: valuePattern(`\{(?:AES|AES256|3DES|aes|xor)\}[A-Za-z0-9+/=]{8}`)},
	{tool: "Jenkins", decrypt: "hudson.util.Secret.decrypt in its script console", mark: "{AQAAAB", value: lazy.Regexp(`\{AQAAAB[A-Za-z0-9+/=]{30,}\}`)},
	{tool: ".NET's data protection", decrypt: "func settings decrypt, or the application's Unprotect", mark: "CfDJ8", value: valuePattern(`CfDJ8[\w+/-]{60}`)},
	{tool: "Windows (DPAPI)", decrypt: "decrypt it as the user who made it", mark: "AQAAANCMnd8B", value: valuePattern(`AQAAANCMnd8BFdERjHoAwE`)},
	{tool: "PowerShell", decrypt: "ConvertFrom-SecureString -AsPlainText", mark: "01000000d08c9ddf", value: valuePattern(`01000000d08c9ddf0115d1118c7a00c04fc297eb`)},
	{tool: "AWS KMS", decrypt: "aws ssm get-parameter --with-decryption, or aws kms decrypt", mark: "CAH", value: valuePattern(`AQ[IE]CAH[g-j]` + b64 + `{40}`)},
	{tool: "Vault's transit engine", decrypt: "bao write transit/decrypt/KEY", mark: "vault:v", value: valuePattern(`vault:v\d+:` + b64 + `{38}`)},
	{tool: "Bitwarden", decrypt: "bw export --format json", mark: "==|", value: valuePattern(`2\.` + b64 + `{22}==\|[A-Za-z0-9+/=]{24,}\|`)},
	{tool: "Sealed Secrets", decrypt: "kubectl get secret NAME -o yaml", mark: "Ag", value: valuePattern(`Ag[A-D]` + b64 + `{700}`)},
	{tool: "git-crypt", decrypt: "git-crypt unlock", mark: "GITCRYPT", file: lazy.Regexp(`^\x00GITCRYPT\x00`)},
	{tool: "strongbox", decrypt: "strongbox -decrypt", mark: "STRONGBOX", file: filePattern(`# STRONGBOX ENCRYPTED RESOURCE`)},
	{tool: "age", decrypt: "age -d -i KEY FILE",
		file: filePattern(`age-encryption\.org/v1|YWdlLWVuY3J5cHRpb24ub3JnL3Yx|-----BEGIN AGE ENCRYPTED FILE-----`)},
	{tool: "PGP", decrypt: "gpg -d FILE", mark: "PGP MESSAGE", file: filePattern(`-----BEGIN PGP MESSAGE-----`)},
	{tool: "OpenSSL", decrypt: "openssl enc -d", file: filePattern(`Salted__|U2FsdGVkX1`)},
	{tool: "Fernet", decrypt: "Fernet(key).decrypt in Python", mark: "gAAAAA", file: filePattern(`gAAAAA[\w-]{90}`)},
}

// binaryPGP has no magic number, so it is assumed only for a file that should have been text.
var binaryPGP = &encryption{tool: "PGP", decrypt: "gpg -d FILE"}

// pgpSessionKeyTags are the first bytes of the packets with which an encrypted message begins (RFC 9580, 4.2).
var pgpSessionKeyTags = []byte{0x84, 0x85, 0x8c, 0xc1, 0xc3}
