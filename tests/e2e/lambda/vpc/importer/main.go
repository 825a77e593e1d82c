// Command importer is a function that copies uploaded S3 objects into PostgreSQL. It has no settings for the cloud, and
// takes the database from libpq's variables.
package main

import (
	"database/sql"
	"encoding/json"
	"io"
	"net/http"
	"os"

	"github.com/aws/aws-sdk-go/aws/session"
	"github.com/aws/aws-sdk-go/service/s3"
	_ "github.com/lib/pq" // the driver "postgres"
)

type event struct {
	Records []struct {
		S3 struct {
			Bucket struct{ Name string }
			Object struct{ Key string }
		}
	}
}

func main() {
	objects := s3.New(session.Must(session.NewSession()))
	db, err := sql.Open("postgres", "")
	check(err)
	api := "http://" + os.Getenv("AWS_LAMBDA_RUNTIME_API") + "/2018-06-01/runtime/invocation/"
	for {
		next, err := http.Get(api + "next")
		check(err)
		var uploads event
		check(json.NewDecoder(next.Body).Decode(&uploads))
		check(next.Body.Close())
		for _, record := range uploads.Records {
			importObject(objects, db, record.S3.Bucket.Name, record.S3.Object.Key)
		}
		done, err := http.Post(api+next.Header.Get("Lambda-Runtime-Aws-Request-Id")+"/response", "", nil)
		check(err)
		check(done.Body.Close())
	}
}

func importObject(objects *s3.S3, db *sql.DB, bucket, key string) {
	object, err := objects.GetObject(&s3.GetObjectInput{Bucket: &bucket, Key: &key})
	check(err)
	content, err := io.ReadAll(object.Body)
	check(err)
	check(object.Body.Close())
	_, err = db.Exec("INSERT INTO uploads VALUES ($1, $2) ON CONFLICT DO NOTHING", key, string(content))
	check(err)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
