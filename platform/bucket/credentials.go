package bucket

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/lacre-metrology/lacre/internal/settings/keyfile"
)

// reread is how long keys from a file are cached. The file is then read again, because they may have been replaced.
const reread = 5 * time.Minute

// credentials looks for keys in the same order as the AWS SDK: in the environment, from a web identity, in a
// profile, and last from the role attached to the machine or container (see instance).
func (p *s3Parameters) credentials() *credentials.Credentials {
	keys := credentials.Value{
		AccessKeyID:     firstOf(os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_ACCESS_KEY")),
		SecretAccessKey: firstOf(os.Getenv("AWS_SECRET_ACCESS_KEY"), os.Getenv("AWS_SECRET_KEY")),
		SessionToken:    os.Getenv("AWS_SESSION_TOKEN"), SignerType: credentials.SignatureV4,
	}
	found := credentials.New(&profile{FileAWSCredentials: credentials.FileAWSCredentials{Profile: p.profile}})
	if attached := instance(); attached != nil && p.profile == "" {
		found = credentials.New(&fallback{instance: attached})
	}
	token := os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE")
	switch {
	case p.anonymous:
		return credentials.NewStatic("", "", "", credentials.SignatureAnonymous)
	case p.profile != "":
	case keys.AccessKeyID != "" && keys.SecretAccessKey != "":
		found = credentials.New(&credentials.Static{Value: keys})
	case token != "":
		found = credentials.New(&credentials.STSWebIdentity{
			STSEndpoint: p.tokenService(), RoleARN: os.Getenv("AWS_ROLE_ARN"),
			GetWebIDTokenExpiry: func() (*credentials.WebIdentityToken, error) {
				text, err := keyfile.ReadToken(token)
				return &credentials.WebIdentityToken{Token: text}, err
			},
		})
	}
	if p.role == "" {
		return found
	}
	options := credentials.STSAssumeRoleOptions{
		RoleARN: p.role, RoleSessionName: "lacre", Location: firstOf(p.region, "us-east-1"),
	}
	return credentials.New(&role{
		base: found, STSAssumeRole: credentials.STSAssumeRole{STSEndpoint: p.tokenService(), Options: options},
	})
}

// tokenService returns the endpoint of Amazon's service that issues the credentials of a role.
func (p *s3Parameters) tokenService() string {
	if named := os.Getenv("AWS_ENDPOINT_URL_STS"); named != "" {
		return named
	}
	return "https://sts." + firstOf(p.region, "us-east-1") + ".amazonaws.com"
}

// profile reads the AWS files (~/.aws/credentials, ~/.aws/config). It rejects a profile without keys, because
// requests would otherwise be sent with empty keys.
type profile struct{ credentials.FileAWSCredentials }

func (p *profile) RetrieveWithCredContext(context *credentials.CredContext) (credentials.Value, error) {
	keys, err := p.FileAWSCredentials.RetrieveWithCredContext(context)
	switch {
	case errors.Is(err, fs.ErrPermission):
		return keys, fmt.Errorf("%w: %w", ErrCredentials, err)
	case err != nil: // the error may quote a line of the file
		return credentials.Value{}, fmt.Errorf("%w in the environment or in a profile of the AWS files", ErrCredentials)
	case keys.AccessKeyID == "" || keys.SecretAccessKey == "":
		return credentials.Value{}, fmt.Errorf("%w: the profile has no keys", ErrCredentials)
	}
	if keys.Expiration.IsZero() {
		p.SetExpiration(time.Now().Add(reread), 0)
	}
	return keys, nil
}

func (p *profile) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

// role assumes a role, using the base credentials.
type role struct {
	credentials.STSAssumeRole
	base *credentials.Credentials
}

func (r *role) RetrieveWithCredContext(context *credentials.CredContext) (credentials.Value, error) {
	keys, err := r.base.GetWithContext(context)
	if err != nil {
		return keys, err
	}
	r.Options.AccessKey, r.Options.SecretKey = keys.AccessKeyID, keys.SecretAccessKey
	r.Options.SessionToken = keys.SessionToken
	return r.STSAssumeRole.RetrieveWithCredContext(context)
}

func (r *role) Retrieve() (credentials.Value, error) { return r.RetrieveWithCredContext(nil) }
