package buckettest

import (
	"bytes"
	"crypto/md5" //nolint:gosec // of the protocol
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const null = "null" // the version id of an unversioned object

// pageSize is the number of entries in one page of a list. It is small, so that tests reach the second page.
const pageSize = 2

func (s *Server) ofObject(w http.ResponseWriter, r *http.Request, b *bucket, action, key string, body []byte,
) *refusal {
	query := r.URL.Query()
	switch {
	case action == "s3:AbortMultipartUpload":
		delete(b.uploads, query.Get("uploadId"))
		w.WriteHeader(http.StatusNoContent)
		return nil
	case r.Method == http.MethodDelete:
		return s.delete(w, b, key, query.Get("versionId"))
	case r.Method == http.MethodPost && query.Has("uploads"):
		s.serial++
		id := strconv.Itoa(s.serial)
		b.uploads[id] = map[int][]byte{}
		write(w, struct {
			XMLName  xml.Name `xml:"InitiateMultipartUploadResult"`
			UploadID string   `xml:"UploadId"`
		}{UploadID: id})
		return nil
	case r.Method == http.MethodPost:
		parts := b.uploads[query.Get("uploadId")]
		if parts == nil {
			return refuse(http.StatusNotFound, "NoSuchUpload", "there is no such upload")
		}
		var whole []byte
		for n := 1; n <= len(parts); n++ {
			whole = append(whole, parts[n]...)
		}
		delete(b.uploads, query.Get("uploadId"))
		w.Header().Set("X-Amz-Version-Id", s.put(b, key, version{content: whole}))
		write(w, struct {
			XMLName xml.Name `xml:"CompleteMultipartUploadResult"`
			Bucket  string
			ETag    string
		}{Bucket: "it", ETag: `"whole"`})
		return nil
	case r.Method == http.MethodPut:
		content, refused := s.received(r, body)
		if refused != nil {
			return refused
		}
		w.Header().Set("Etag", fmt.Sprintf(`"%x"`, md5.Sum(content))) //nolint:gosec // the protocol requires MD5
		if query.Has("partNumber") {
			parts := b.uploads[query.Get("uploadId")]
			n, err := strconv.Atoi(query.Get("partNumber"))
			if parts == nil || err != nil {
				return refuse(http.StatusNotFound, "NoSuchUpload", "there is no such upload")
			}
			parts[n] = content
			return nil
		}
		if id := s.put(b, key, version{content: content}); id != "" {
			w.Header().Set("X-Amz-Version-Id", id)
		}
		return nil
	}
	return s.get(w, r, b, key, query.Get("versionId"))
}

// received returns the content to store for a request body.
func (s *Server) received(r *http.Request, body []byte) ([]byte, *refusal) {
	sum := md5.Sum(body) //nolint:gosec // the protocol requires MD5
	if want := r.Header.Get("Content-Md5"); want != "" && want != base64.StdEncoding.EncodeToString(sum[:]) {
		return nil, refuse(http.StatusBadRequest, "BadDigest", "another Content-MD5 was sent than came")
	}
	content := slices.Clone(body)
	if strings.Contains(r.Header.Get("Content-Encoding"), "aws-chunked") && !s.KeepsFrames {
		content = nil
		for rest := body; ; {
			line, after, _ := bytes.Cut(rest, []byte("\r\n"))
			digits, _, _ := bytes.Cut(line, []byte(";"))
			size, err := strconv.ParseInt(string(digits), 16, 64)
			if err != nil || size > int64(len(after)) {
				return nil, refuse(http.StatusBadRequest, "IncompleteBody", "a chunk of %q bytes is incomplete", digits)
			}
			if size == 0 {
				break
			}
			content, rest = append(content, after[:size]...), after[min(size+2, int64(len(after))):]
		}
	}
	if s.Damages && len(content) > 0 {
		content[len(content)/2] ^= 1
	}
	return content, nil
}

// put adds a version and returns its id, or "" if the bucket never had versioning.
func (s *Server) put(b *bucket, key string, v version) (id string) {
	s.serial++
	v.id, v.at = null, time.Now()
	if b.versioning == Enabled {
		v.id = "v" + strconv.Itoa(s.serial)
	}
	standing := b.objects[key]
	if v.id == null {
		standing = slices.DeleteFunc(standing, func(o version) bool { return o.id == null })
	}
	b.objects[key] = append(standing, v)
	if b.versioning == Never {
		return ""
	}
	return v.id
}

func (s *Server) delete(w http.ResponseWriter, b *bucket, key, id string) *refusal {
	switch {
	case id != "" && b.heldDays > 0 && slices.ContainsFunc(b.objects[key], func(v version) bool {
		return v.id == id && !v.marker
	}):
		return refuse(http.StatusForbidden, "AccessDenied", "Access Denied because object protected by object lock.")
	case id != "":
		b.objects[key] = slices.DeleteFunc(b.objects[key], func(v version) bool { return v.id == id })
	case b.versioning == Never:
		delete(b.objects, key)
	default:
		w.Header().Set("X-Amz-Delete-Marker", "true")
		w.Header().Set("X-Amz-Version-Id", s.put(b, key, version{marker: true}))
	}
	if len(b.objects[key]) == 0 {
		delete(b.objects, key)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *Server) get(w http.ResponseWriter, r *http.Request, b *bucket, key, id string) *refusal {
	versions := b.objects[key]
	at := len(versions) - 1
	if id != "" {
		at = slices.IndexFunc(versions, func(v version) bool { return v.id == id })
	}
	if at < 0 && id != "" {
		return noVersion
	}
	if at < 0 {
		if s.Denies != nil && s.Denies("s3:ListBucket") {
			return denied // a caller that may not list must not learn what is absent
		}
		return noKey
	}
	v := versions[at]
	if b.versioning != Never {
		w.Header().Set("X-Amz-Version-Id", v.id)
	}
	if v.marker {
		w.Header().Set("X-Amz-Delete-Marker", "true")
		return noKey
	}
	w.Header().Set("Etag", fmt.Sprintf(`"%x"`, crc32.ChecksumIEEE(v.content)))
	http.ServeContent(w, r, "", v.at, bytes.NewReader(v.content))
	return nil
}

// entry is an element of a list response.
type entry struct {
	XMLName      xml.Name
	Key          string
	VersionID    string `xml:"VersionId,omitempty"`
	IsLatest     bool
	LastModified time.Time
	Size         int
}

func (s *Server) ofBucket(w http.ResponseWriter, r *http.Request, b *bucket, action string) *refusal {
	query := r.URL.Query()
	switch {
	case action == "s3:GetBucketObjectLockConfiguration" && b.heldDays == 0:
		return refuse(http.StatusNotFound, "ObjectLockConfigurationNotFoundError", "it has no object lock")
	case action == "s3:GetBucketObjectLockConfiguration":
		write(w, struct {
			XMLName xml.Name `xml:"ObjectLockConfiguration"`
			Enabled string   `xml:"ObjectLockEnabled"`
			Mode    string   `xml:"Rule>DefaultRetention>Mode"`
			Days    int      `xml:"Rule>DefaultRetention>Days"`
		}{Enabled: "Enabled", Mode: "COMPLIANCE", Days: b.heldDays})
		return nil
	case r.Method == http.MethodHead:
		return nil
	}
	var keys []string
	for key := range b.objects {
		rest, ok := strings.CutPrefix(key, query.Get("prefix"))
		if ok && (query.Get("delimiter") == "" || !strings.Contains(rest, "/")) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	var all []entry
	for _, key := range keys {
		for i, v := range slices.Backward(b.objects[key]) {
			latest, name := i == len(b.objects[key])-1, "Version"
			if v.marker {
				name = "DeleteMarker"
			}
			e := entry{Key: key, VersionID: v.id, IsLatest: latest, LastModified: v.at.UTC(), Size: len(v.content)}
			if action == "s3:ListBucket" {
				name = "Contents"
				e.VersionID = ""
				if !latest || v.marker {
					continue
				}
			}
			e.XMLName.Local = name
			all = append(all, e)
		}
	}
	// A marker is the number of entries returned so far. Unlike a marker that holds a name, it points to the wrong
	// entry if objects are deleted between two pages.
	from, _ := strconv.Atoi(query.Get("continuation-token") + query.Get("version-id-marker"))
	from = min(from, len(all))
	until := min(from+pageSize, len(all))
	result := struct {
		XMLName               xml.Name
		IsTruncated           bool
		NextContinuationToken string `xml:",omitempty"`
		NextKeyMarker         string `xml:",omitempty"`
		NextVersionIDMarker   string `xml:"NextVersionIdMarker,omitempty"`
		Entries               []entry
	}{IsTruncated: until < len(all), Entries: all[from:until]}
	result.XMLName.Local = "ListBucketResult"
	if action == "s3:ListBucketVersions" {
		result.XMLName.Local = "ListVersionsResult"
	}
	if result.IsTruncated && action == "s3:ListBucket" {
		result.NextContinuationToken = strconv.Itoa(until)
	} else if result.IsTruncated {
		result.NextKeyMarker, result.NextVersionIDMarker = all[until-1].Key, strconv.Itoa(until)
	}
	write(w, result)
	return nil
}
