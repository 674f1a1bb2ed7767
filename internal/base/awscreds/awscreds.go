// Package awscreds finds AWS credentials where the AWS command line looks for them, in this order:
//
//  1. AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN
//  2. the profile that AWS_PROFILE names
//  3. a web identity, as on EKS: AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN
//  4. the default profile
//  5. the role of a container, as on ECS or with EKS Pod Identity
//  6. the role of an EC2 instance, unless AWS_EC2_METADATA_DISABLED is true
//
// A place that is configured and fails ends the search, so a mistake never leads to another identity or to unsigned
// requests. AWS_ENDPOINT_URL_STS and AWS_EC2_METADATA_SERVICE_ENDPOINT replace the addresses of those services.
package awscreds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"gopkg.in/ini.v1"
)

const (
	serviceTimeout  = 30 * time.Second
	instanceTimeout = 3 * time.Second // Outside EC2, that address often stays silent.
	// staticLifetime is how long keys without an expiry are kept, so that a process notices a rewritten profile.
	staticLifetime = 5 * time.Minute
)

// Credentials sign requests to AWS.
type Credentials struct {
	AccessKeyID     string
	SecretAccessKey string
	SessionToken    string
	// Origin says in words where they were found.
	Origin string
}

// String names the credentials without their secret parts.
func (c Credentials) String() string { return "the access key " + c.AccessKeyID + " from " + c.Origin }

// Source finds credentials, and keeps them for half of their lifetime. The zero value is ready, and is safe for
// concurrent use.
type Source struct {
	mu      sync.Mutex
	current Credentials
	renewAt time.Time
	expires time.Time
}

// Get returns valid credentials, or an error that names what is missing.
func (s *Source) Get(ctx context.Context) (Credentials, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Before(s.renewAt) {
		return s.current, nil
	}
	value, origin, err := find(ctx)
	if err == nil && !complete(value) {
		err = errors.New("the answer has no keys")
	}
	switch {
	case err != nil && time.Now().Before(s.expires):
		return s.current, nil
	case err != nil:
		return Credentials{}, fmt.Errorf("no AWS credentials found in %s: %w", origin, err)
	}
	s.current = Credentials{value.AccessKeyID, value.SecretAccessKey, value.SessionToken, origin}
	s.expires = value.Expiration
	s.renewAt = now.Add(staticLifetime)
	if !s.expires.IsZero() {
		s.renewAt = now.Add(s.expires.Sub(now) / 2)
	}
	return s.current, nil
}

// Region returns the region that the environment names, or "".
func Region() string { return cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")) }

func complete(v credentials.Value) bool { return v.AccessKeyID != "" && v.SecretAccessKey != "" }

// find queries the first source that is configured. It returns the name of that source even with an error.
func find(ctx context.Context) (value credentials.Value, origin string, err error) {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout)
	defer cancel()
	if value, err = fromEnvironment(); err != nil || complete(value) {
		return value, "the environment", err
	}
	if name := os.Getenv("AWS_PROFILE"); name != "" {
		value, err = fromProfile(ctx)
		return value, fmt.Sprintf("the profile %q (AWS_PROFILE)", name), err
	}
	if os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "" {
		value, err = fromWebIdentity(ctx)
		return value, "the web identity (AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN)", err
	}
	value, noProfile := fromProfile(ctx)
	onlySettings := errors.Is(noProfile, errNoKeys)
	if !errors.Is(noProfile, errNoProfile) && !onlySettings {
		return value, "the default profile", noProfile
	}
	// These services are local, so no proxy may see their answers.
	direct := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	if cmp.Or(os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")) != "" {
		value, err = fromRole(ctx, direct, "")
		return value, "the role of the container", err
	}
	if value, err = fromInstance(ctx, direct); err != nil {
		return value, "any of the usual places", fmt.Errorf("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE "+
			"(the default profile: %w; the role of the instance: %w)", noProfile, err)
	}
	return value, "the role of the instance", nil
}

func fromEnvironment() (credentials.Value, error) {
	value, err := new(credentials.EnvAWS).RetrieveWithCredContext(nil)
	switch {
	case value.AccessKeyID != "" && value.SecretAccessKey == "":
		err = errors.New("AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not")
	case value.AccessKeyID == "" && value.SecretAccessKey != "":
		err = errors.New("AWS_SECRET_ACCESS_KEY is set, but AWS_ACCESS_KEY_ID is not")
	}
	return value, err
}

var (
	errNoProfile = errors.New("it is in neither ~/.aws/config nor ~/.aws/credentials")
	errNoKeys    = errors.New("it has no keys, SSO login or credential_process")
	errSyntax    = errors.New("~/.aws/config or ~/.aws/credentials has a line that is neither [PROFILE] nor NAME = VALUE")
	errRole      = errors.New("its role_arn is not supported: use a second profile with credential_process = aws configure export-credentials --profile NAME")
)

func fromProfile(ctx context.Context) (credentials.Value, error) {
	if err := checkProfile(); err != nil {
		return credentials.Value{}, err
	}
	client, err := serviceClient()
	if err != nil {
		return credentials.Value{}, err
	}
	value, err := new(credentials.FileAWSCredentials).RetrieveWithCredContext(&credentials.CredContext{Context: ctx, Client: client})
	switch {
	case err == nil && !complete(value):
		return value, errNoKeys
	case err != nil && isAbsent(err):
		return value, errNoProfile
	}
	return value, err
}

// checkProfile refuses what the library would mishandle. Its error for a malformed line quotes that line, which may
// have the secret key. For a profile with role_arn, it would sign with the profile's own keys, which are another identity.
func checkProfile() error {
	home, _ := os.UserHomeDir() // Without one, only the variables name files.
	files, err := ini.LooseLoad(
		cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(home, ".aws", "config")),
		cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(home, ".aws", "credentials")))
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return nil // The library decides whether that file is needed.
	}
	if err != nil {
		return errSyntax
	}
	// HasKey would also look in "a" for the profile "a.b".
	hasRole := func(section string) bool { return files.Section(section).KeysHash()["role_arn"] != "" }
	name := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	if hasRole(name) || hasRole("profile "+name) {
		return errRole
	}
	return nil
}

// isAbsent reports whether err means that there is no such profile, and not that the profile fails. The library has
// no types for a missing section or home directory.
func isAbsent(err error) bool {
	if file, bare := err.(*fs.PathError); bare { // The error of a missing SSO token is wrapped.
		return file.Op == "open"
	}
	_, noHome := os.UserHomeDir()
	return strings.HasPrefix(err.Error(), "section ") || noHome != nil && err.Error() == noHome.Error()
}

func fromWebIdentity(ctx context.Context) (credentials.Value, error) {
	client, err := serviceClient()
	if err != nil {
		return credentials.Value{}, err
	}
	endpoint := stsEndpoint()
	value, err := fromRole(ctx, client, endpoint)
	if err != nil && endpoint != os.Getenv("AWS_ENDPOINT_URL_STS") {
		err = fmt.Errorf("%w. AWS_ENDPOINT_URL also names STS: for S3 alone, set AWS_ENDPOINT_URL_S3 instead", err)
	}
	return value, err
}

func fromInstance(ctx context.Context, client *http.Client) (credentials.Value, error) {
	if strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return credentials.Value{}, errors.New("AWS_EC2_METADATA_DISABLED is true")
	}
	ctx, cancel := context.WithTimeout(ctx, instanceTimeout)
	defer cancel()
	return fromRole(ctx, client, strings.TrimRight(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/"))
}

// fromRole asks for temporary credentials. The library chooses the service by the same variables as find does.
func fromRole(ctx context.Context, client *http.Client, endpoint string) (credentials.Value, error) {
	role := credentials.IAM{Client: client, Endpoint: endpoint, Region: Region()}
	return role.RetrieveWithCredContext(&credentials.CredContext{Context: ctx})
}
