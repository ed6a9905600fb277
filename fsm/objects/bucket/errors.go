package bucket

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
)

// mayPass reports whether the same call may succeed in a moment.
func mayPass(err error) bool {
	answer := minio.ToErrorResponse(err)
	if answer.StatusCode == 0 {
		return !errors.Is(err, errKeys) && !errors.As(err, new(*tls.CertificateVerificationError))
	}
	return answer.StatusCode >= 500 && answer.StatusCode != http.StatusInsufficientStorage ||
		answer.StatusCode == http.StatusTooManyRequests || answer.StatusCode == http.StatusRequestTimeout ||
		answer.Code == "RequestTimeout" || answer.Code == "BadDigest" || answer.Code == "IncompleteBody"
}

// rights say what each kind of call needs, with AWS's names of the permissions.
var rights = map[string]string{
	"list":  "list (s3:ListBucket)",
	"write": "write (s3:PutObject), and check whether the bucket's policy demands another --bucket-encryption",
	"read": "read (s3:GetObject), and the right to list (s3:ListBucket), without which the store does not say that " +
		"an object is missing",
	"delete": "delete (s3:DeleteObject)",
}

// wantsHTTPS is in the text with which Go's HTTP server, and so MinIO, refuses plain HTTP at a TLS port. The response
// has no code for that. TestErrorsOfTLSNameTheCause provokes it.
const wantsHTTPS = "HTTPS"

// explain says in one line what has failed, and what to look at.
func (s *store) explain(verb string, err error) string {
	answer := minio.ToErrorResponse(err)
	if answer.StatusCode == 0 {
		return s.explainSilence(err)
	}
	text := fmt.Sprintf("the store answers %s (%.200s)", answer.Code, strings.Join(strings.Fields(answer.Message), " "))
	switch code, status := answer.Code, answer.StatusCode; {
	case code == minio.NoSuchBucket:
		return text + ": create the bucket, or check --bucket-endpoint and --bucket-in-host-name"
	case code == "InvalidAccessKeyId", code == "ExpiredToken", code == "InvalidToken":
		return text + ": check accessKey and securityToken in --bucket-keys"
	case code == "SignatureDoesNotMatch":
		return text + ": check secretKey in --bucket-keys, and --bucket-region"
	case code == "RequestTimeTooSkewed":
		return text + ": set this machine's clock"
	case answer.Region != "" && answer.Region != s.Region:
		return text + ": the bucket is in region " + answer.Region + "; check --bucket-region and --bucket-endpoint"
	case code == "SecondLevelDomainForbidden", code == "PathStyleDomainForbidden":
		return text + ": set --bucket-in-host-name"
	case code == "AuthorizationHeaderMalformed", status/100 == 3:
		return text + ": check --bucket-region and --bucket-endpoint"
	case status == http.StatusInsufficientStorage, strings.Contains(code, "Quota"):
		return text + ": make room in the bucket, or lower --backup-keep"
	case status == http.StatusForbidden:
		return text + ": give these keys the right to " + rights[verb]
	case status == http.StatusRequestEntityTooLarge:
		return text + ": let the store and its proxy take objects of 16 MiB and more"
	case strings.HasPrefix(s.Endpoint, "http:") && strings.Contains(answer.Message, wantsHTTPS):
		return text + ": check --bucket-endpoint, which may need https://"
	}
	return text
}

// explainSilence is explain for a call without an answer of the store.
func (s *store) explainSilence(err error) string {
	var failed *url.Error
	if errors.As(err, &failed) {
		err = failed.Err // without the URL
	}
	switch {
	case errors.Is(err, errKeys):
		return err.Error()
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fmt.Sprintf("%v: %s", err, explainAuthority())
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Sprintf("%s was silent for %v: check the store and the network", s.Endpoint, s.Silence)
	case s.Keys == Role:
		return fmt.Sprintf("%v: check --bucket-endpoint %s, and that there is an AWS role", err, s.Endpoint)
	}
	return fmt.Sprintf("%v: check --bucket-endpoint %s, and that the store runs", err, s.Endpoint)
}
