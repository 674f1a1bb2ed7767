package valuepart

import (
	"bytes"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/base/lists"
)

// This file tells the values that occur in clean files from those that only a leak can bring there.
// In doubt, a value is a secret. docs/reference/encodings.md states the rules.

// maxOrdinary is the length of the longest setting or sample.
const maxOrdinary = 120

// plainWord matches texts such as redis, FastAPI, EU, utf8, 8080 or 15m, but not hunter2.
const plainWord = `[A-Z]?[a-z]{1,15}[A-Z]{0,3}|[A-Z]{1,15}|[A-Za-z]{1,3}\d{1,2}|\d{1,5}[a-z]{0,2}`

var (
	secretName = lazy.Regexp(`(?i)pass|pwd|secret|credential|(token|key|salt|pw|(^|_)pin)_?\d*$`)
	nameWord   = lazy.Regexp(`[A-Z]?[a-z]+\d*|[A-Z]+\d*|\d+`)

	// plainWords matches words and small numbers between separators, and no generated text.
	plainWords = lazy.Regexp(`^[-_./:@, ]*((` + plainWord + `)([-_./:@, ]+|$))*$`)
	// wordWithNumber matches the passwords that people make up to satisfy a rule, such as Winter-2024.
	wordWithNumber = lazy.Regexp(`^[A-Z][a-z]{2,}([-._][A-Z]?[a-z]+)*[-._@]\d{2,}$`)
	// phrase matches a passphrase, a licence key or an app password within a text.
	phrase = lazy.Regexp(`[A-Za-z]{4,}([- ][A-Za-z]{4,}){2}|[A-Z][a-z]+[-.][A-Z][a-z]+`)
	// login matches a user with a password, as in alice:sunshine or scott/tiger@db.
	login = lazy.Regexp(`:[A-Za-z]|[:/].*@`)

	// nobodysHost matches the hosts that mean the same everywhere, and the addresses at them.
	nobodysHost = lazy.Regexp(`^([a-z.-]+@)?(localhost|127\.0\.0\.1|0\.0\.0\.0|host\.docker\.internal|([a-z]+\.)?example\.(com|org|net))(:\d+)?$`)
	apiRoot     = lazy.Regexp(`^(/api)?(/v\d+)?/?$`)

	// blank matches a variable or an instruction in place of a value, and a value that was blotted out.
	blank = lazy.Regexp(`^\$\{\w+\}$|^<[A-Za-z]+([-_ ][A-Za-z]+)+>$|^[\w.:/-]*(x{8}|X{8})[\w.-]*$|^[a-z_:/]+[_/]\*{3,}$|` +
		`^([a-z]{2,5}[-_])?your[-_][a-z_-]*(key|secret|token|password|id|here)$`)

	armor      = lazy.Regexp(`^-{4,5} ?(BEGIN|END) [A-Z0-9 ]+-{4,5}$`)
	structure  = lazy.Regexp(`^(\[[a-z][a-z. -]*\]|\[[A-Z][a-z]+\]|</?[A-Za-z]+/?>|<\?xml .*\?>|#!/.*|(- )?[A-Za-z_.-]+(:( [|>{]-?| \{\}| \[\])?| \{))$`)
	assignment = lazy.Regexp(`^(?:- |export )?([A-Za-z_][\w.-]*)(?: ?= ?|: +)["']?(.*?)["']?[,;]?$`)
)

var (
	// settingNames are the last words of the names of settings.
	settingNames = wordSet(`adapter address algorithm audience backend bucket channel charset collection
		color connection context country currency dialect dir directory disk domain driver encoding
		engine env environment folder format from host hostname hosts image issuer kind lang language
		level locale mailer method model module name namespace origin origins output path policy port
		prefix profile profiles project protocol provider queue region role schema scheme scope scopes
		sender stack stage strategy table theme timeout timezone title transport type tz user username
		version volume zone`)
	// vagueNames are such words only after another.
	vagueNames = wordSet(`app client cluster database db email file group index mode server service
		storage store`)
	// secretWords keep a name from being that of a setting, wherever they stand in it.
	secretWords = wordSet(`auth key pin pw seed token`)

	// commonValues are the products and modes that any project mentions.
	commonValues = wordSet(`database default development disabled elasticsearch enabled mariadb
		memcached minioadmin mongodb postgres postgresql production rabbitmq sqlite sqlite3 staging
		testing`)

	// commonModes are the words that settings of any name have. A password may be one of them too.
	commonModes = wordSet(`always console cookie daily disable docker english latest master memory
		normal prefer pretty private public require simple single stable stderr stdout strict verbose
		warning`)

	// sampleWords are the words that placeholders are made of.
	sampleWords = strings.Fields(`a access an api app auth change changeit client database db dev
		dummy email enter example for generate goes here id in insecure insert is it jwt key local me
		not pass password pk placeholder please refresh replace root sample secret server service
		session sk so test the this todo token user username whsec with xx xxx your`)
)

func wordSet(words string) map[string]bool { return lists.Set(strings.Fields(words)) }

func wordsOf(name string) []string {
	return lists.Map(nameWord().FindAllString(name, -1), strings.ToLower)
}

// NamesSecret reports whether the name of a variable or field says that its value is confidential.
func NamesSecret(name string) bool { return secretName().MatchString(name) }

// nameIn returns the name that says what a part of the secret with this key is.
func (p Part) nameIn(key string) string {
	if strings.ContainsFunc(p.Field, unicode.IsLetter) {
		return p.Field
	}
	return key
}

// IsSetting reports whether both the name and the text of a part show that it is no secret, as with
// DB_HOST=localhost or QUEUE_DRIVER=beanstalkd.
func (p Part) IsSetting(key string) bool {
	return p.Piece == "" && p.Text.Len() <= maxOrdinary && isSetting(p.nameIn(key), string(p.Text.Reveal()))
}

func isSetting(name, value string) bool {
	switch {
	case NamesSecret(name), isTitle(name):
		return false
	case commonValues[value], commonModes[value], nobodysHost().MatchString(value):
		return true
	case strings.Contains(value, "://"):
		address, err := url.Parse(value)
		return err == nil && address.User == nil && isPlainAddress(address)
	}
	words := wordsOf(name)
	hintsAtSecret := NamesSecret(value) ||
		slices.ContainsFunc(words, func(word string) bool { return secretWords[word] })
	if len(words) == 0 || hintsAtSecret || wordWithNumber().MatchString(value) || login().MatchString(value) || !plainWords().MatchString(value) {
		return false
	}
	// DB alone may name a database's password, while POSTGRES_DB names the database.
	last := words[len(words)-1]
	return settingNames[last] || len(words) > 1 && vagueNames[last] && !phrase().MatchString(value)
}

// isTitle reports whether a name is free text, and so not that of a variable. In a password manager,
// "Mail Server" names the password of that server, while "Mail Server.username" names its user.
func isTitle(name string) bool {
	return strings.ContainsAny(name[strings.LastIndexByte(name, '.')+1:], "% ")
}

// isPlainAddress reports whether a URL has no place for a secret other than its user. The path of a
// remote one may be the secret, as with a webhook.
func isPlainAddress(u *url.URL) bool {
	if u.RawQuery != "" || u.Fragment != "" || !plainWords().MatchString(u.Host+u.Path) {
		return false
	}
	if phrase().MatchString(u.Host + u.Path) {
		return false
	}
	isLocal := !strings.Contains(u.Host, ".") || nobodysHost().MatchString(u.Host)
	return isLocal || apiRoot().MatchString(u.Path)
}

// IsSample reports whether a part is a placeholder or a product's default, such as changeme,
// your-api-key or postgres, or a URL with such a password. Anybody would guess it from its name.
func (p Part) IsSample(key string) bool {
	return p.Text.Len() <= maxOrdinary && isSample(p.nameIn(key), string(p.Text.Reveal()))
}

func isSample(name, value string) bool {
	if commonValues[value] || blank().MatchString(value) {
		return true
	}
	if address, err := url.Parse(value); err == nil && address.User != nil {
		password, hasPassword := address.User.Password()
		return hasPassword && isSample(name, password) && isPlainAddress(address)
	}
	ownWords := slices.DeleteFunc(wordsOf(name), func(word string) bool { return len(word) < 2 })
	return isMadeOf(strings.ToLower(value), slices.Concat(sampleWords, ownWords))
}

// isMadeOf reports whether a text has nothing but some of the words, and separators.
func isMadeOf(text string, words []string) bool {
	isReached := make([]bool, len(text)+1)
	isReached[0] = true
	for i := range len(text) {
		if !isReached[i] {
			continue
		}
		if strings.IndexByte("-_./ *", text[i]) >= 0 {
			isReached[i+1] = true
		}
		for _, word := range words {
			if strings.HasPrefix(text[i:], word) {
				isReached[i+len(word)] = true
			}
		}
	}
	return isReached[len(text)]
}

// OwnLines returns those of [Part.Lines] that other files do not have too. It leaves out the frame of
// PEM, certificates and public keys, and the headings and settings of a configuration file.
func (p Part) OwnLines() (own []Part) {
	if !utf8.Valid(p.Text.Reveal()) {
		return nil
	}
	var block []byte // the line that has begun the current block of PEM
	for _, line := range p.Lines() {
		text := line.Text.Reveal()
		switch {
		case armor().Match(text) && bytes.Contains(text, []byte("BEGIN")):
			block = text
		case armor().Match(text):
			block = nil
		case block != nil && isSharedInPEM(block, text), block == nil && isOrdinaryLine(text):
		default:
			own = append(own, line)
		}
	}
	return own
}

// isSharedInPEM reports whether a line of a block is public, or the same in many keys.
func isSharedInPEM(begin, line []byte) bool {
	const (
		openSSHHeader = "b3BlbnNzaC1rZXktdjE" // The whole first line is that of all keys of one kind.
		maxPadding    = 16                    // A short last line may have nothing else.
	)
	isPublic := bytes.Contains(begin, []byte("CERTIFICATE")) || bytes.Contains(begin, []byte("PUBLIC KEY"))
	isHeader := bytes.HasPrefix(line, []byte(openSSHHeader)) || bytes.HasPrefix(line, []byte("Proc-Type:"))
	return isPublic || isHeader || len(line) <= maxPadding
}

func isOrdinaryLine(line []byte) bool {
	if len(line) > maxOrdinary {
		return false
	}
	if !bytes.ContainsFunc(line, isLetterOrDigit) && len(slices.Compact(bytes.Clone(line))) <= 3 {
		return true // a rule
	}
	if structure().Match(line) {
		return true
	}
	groups := assignment().FindStringSubmatch(string(line))
	if groups == nil {
		return false
	}
	name, value := groups[1], groups[2]
	isTrivial := len(value) < MinLength && !NamesSecret(name) && plainWords().MatchString(name)
	return isTrivial || isSetting(name, value)
}
