package dotenv

import (
	"fmt"

	"github.com/dsvault/dsv"
)

// LooksWrapped reports whether a value is a JSON object whose only field is "value".
func LooksWrapped(value dsv.Secret) bool {
	field, isAlone := loneValueField(value)
	field.Wipe()
	return isAlone
}

// loneValueField returns a copy of the field "value" of a JSON object, and whether the object has no other field.
func loneValueField(object dsv.Secret) (_ dsv.Secret, isAlone bool) {
	count, isNamedValue := 0, false
	fields, err := Fields(object, func(name string) bool {
		count++
		isNamedValue = name == "value"
		return isNamedValue
	})
	return fields["value"], err == nil && count == 1 && isNamedValue
}

// WrappedFault returns the fault of passing a secret on whole, and false unless it [LooksWrapped] and is marked as a JSON
// object. Vault's clients write a single value in that way, so a program may expect the field as well as the object.
// The commands in the fault keep every byte and the dates of the version, and replace no other version.
func WrappedFault(secret dsv.Found) (dsv.Fault, bool) {
	if !secret.JSON {
		return dsv.Fault{}, false
	}
	field, isAlone := loneValueField(secret.Value)
	defer field.Wipe()
	if !isAlone {
		return dsv.Fault{}, false
	}
	name := secret.Namespace + ":" + secret.Key
	put := fmt.Sprintf("dsvctl secret put %s - --exact --json=false --if-version %d", name, secret.Version)
	if !secret.Expires.IsZero() {
		put += " --expires " + secret.Expires.String()
	}
	if !secret.Due.IsZero() {
		put += " --due " + secret.Due.String()
	}
	putField := put
	if field.Len() == 0 {
		putField += " --allow-empty"
	}
	detail := fmt.Sprintf(`is the JSON object {"value":...}, so say which of the two is meant. `+
		"For the field, write secret(%s#value) in a template, or run: dsvctl secret get %s --field value | %s ; "+
		"for the whole object, run: dsvctl secret get %[2]s | %[4]s", secret.Key, name, putField, put)
	return dsv.Fault{Name: name, Code: dsv.CodeInvalid, Detail: detail}, true
}
