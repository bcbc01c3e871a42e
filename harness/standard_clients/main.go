// The main job with Go's net/http: go run main.go URL. See runner.py.
package main

import (
	"bytes"
	"encoding/json"
	"io"
	"log"
	"mime/multipart"
	"net/http"
	"os"
	"time"
)

// Go writes null for the maps and slices that are not set.
type training struct {
	Name       string            `json:"name"`
	Dataset    string            `json:"dataset"`
	Image      string            `json:"image"`
	Inputs     map[string]string `json:"inputs"`
	Parameters map[string]any    `json:"parameters"`
	Metadata   map[string]any    `json:"metadata"`
	Source     []any             `json:"source"`
}

type asset struct {
	ID, State, Reason string
	Finished          bool
}

func main() {
	var form bytes.Buffer
	fields := multipart.NewWriter(&form)
	check(fields.WriteField("name", "go-rows"))
	must(must(fields.CreateFormFile("file", "rows.csv")).Write(must(os.ReadFile("rows.csv"))))
	check(fields.Close())
	dataset := parse(send("POST", "/register_dataset/", fields.FormDataContentType(), form.Bytes()))

	body := must(json.Marshal(training{Name: "go-model", Dataset: dataset.ID, Image: "uv:sklearn"}))
	model := parse(send("POST", "/register_model/", "application/json", body))

	finish(model.ID)
	check(os.WriteFile("model.tar", get("/fetch_asset/"+model.ID+"/archive.tar"), 0o644))
	check(os.WriteFile("onnx.tar", get("/fetch_asset/"+model.ID+"/onnx.tar"), 0o644))
}

func finish(id string) {
	for {
		status := parse(get("/query_status/" + id + "?wait=30"))
		if status.State == "failed" {
			log.Fatal(status.Reason)
		}
		if status.Finished {
			return
		}
	}
}

func get(path string) []byte {
	return send("GET", path, "", nil)
}

func send(method, path, contentType string, body []byte) []byte {
	request := must(http.NewRequest(method, os.Args[1]+path, bytes.NewReader(body)))
	request.Header.Set("Authorization", "Bearer "+os.Getenv("TOKEN"))
	if body != nil {
		request.Header.Set("Content-Type", contentType)
		request.ContentLength = -1 // chunked, as for a file or a pipe
	}
	answer := must(http.DefaultClient.Do(request))
	defer answer.Body.Close()
	content := must(io.ReadAll(answer.Body))
	if answer.StatusCode == http.StatusServiceUnavailable {
		time.Sleep(2 * time.Second)
		return send(method, path, contentType, body)
	}
	if answer.StatusCode >= 300 {
		log.Fatalf("%s: %s %s", path, answer.Status, content)
	}
	return content
}

func parse(content []byte) (found asset) {
	check(json.Unmarshal(content, &found))
	return found
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
