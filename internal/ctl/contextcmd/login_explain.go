package contextcmd

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// explainLogin prints what a JWT says, and what the cluster has answered to it. It never prints the signature, so the
// output may stand in the log of a job.
func explainLogin(a *cmdutil.App, jwt dsv.Secret, login dsv.Login, answer error) error {
	if answer != nil && dsv.CodeOf(answer) != dsv.CodeLoginRefused {
		return answer
	}
	parts := bytes.Split(jwt.Reveal(), []byte("."))
	v := struct {
		Header  jwtPart     `json:"header"`
		Claims  jwtPart     `json:"claims"`
		Login   *dsv.Login  `json:"login,omitempty"`
		Refused []dsv.Fault `json:"refused,omitempty"`
	}{Header: decodeJWTPart(parts[0]), Claims: decodeJWTPart(parts[1])}
	if answer == nil {
		v.Login = &login
	} else {
		v.Refused = dsv.AsError(answer).Faults
	}
	err := a.Print(v, func(w io.Writer) {
		v.Header.write(w, "header")
		v.Claims.write(w, "claims")
		if answer == nil {
			output.Row(w, "accepted "+describeLogin(login))
		}
		for _, reason := range v.Refused {
			output.Row(w, "refused: "+reason.Detail)
		}
	})
	if err != nil || answer == nil {
		return err
	}
	a.Note("what the cluster expects: dsvctl issuer list, dsvctl binding list")
	return exit.Error(exit.Denied)
}

// jwtPart is the header or the claims of a JWT.
type jwtPart map[string]json.RawMessage

// decodeJWTPart returns nothing for a malformed part. The cluster's answer says what is wrong with it.
func decodeJWTPart(encoded []byte) (part jwtPart) {
	text, _ := base64.RawURLEncoding.AppendDecode(nil, encoded)
	_ = json.Unmarshal(text, &part)
	return part
}

func (p jwtPart) write(w io.Writer, title string) {
	output.Row(w, title)
	for _, name := range slices.Sorted(maps.Keys(p)) {
		value := string(p[name])
		seconds, err := strconv.ParseInt(value, 10, 64)
		if err == nil && slices.Contains([]string{"exp", "iat", "nbf"}, name) {
			value = output.FormatTime(dsv.Time{Time: time.Unix(seconds, 0)})
		}
		output.Row(w, "  "+name, value)
	}
}
