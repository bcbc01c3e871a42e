// The main job with Java's HttpClient: java Standard.java URL. See runner.py.
// The dataset goes to the store by a signed upload, so that the store gets the client's offer of HTTP/2 too.

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.regex.Pattern;

public class Standard {
    static final HttpClient CLIENT = HttpClient.newHttpClient();
    static String url;

    public static void main(String[] arguments) throws Exception {
        url = arguments[0];
        byte[] rows = Files.readAllBytes(Path.of("rows.csv"));
        String digest = HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(rows));
        String upload = post("/register_dataset/", """
            {"name": "java-rows", "files": [{"path": "rows.csv", "size": %d, "digest": "sha256:%s", "parts": null}]}
            """.formatted(rows.length, digest));
        if (upload.contains("\"url\"")) { // or else the registry has the file already
            put(upload, rows);
        }
        String dataset = field(post("/register_dataset/" + field(upload, "id") + "/confirm", ""), "id");

        String model = field(post("/register_model/", """
            {"name": "java-model", "dataset": "%s", "image": "uv:sklearn", "parameters": null}
            """.formatted(dataset)), "id");

        finish(model);
        Files.write(Path.of("model.tar"), send(request("/fetch_asset/" + model + "/archive.tar")));
        Files.write(Path.of("onnx.tar"), send(request("/fetch_asset/" + model + "/onnx.tar")));
    }

    static void put(String upload, byte[] content) throws Exception {
        var request = HttpRequest.newBuilder(URI.create(field(upload, "url"))).PUT(BodyPublishers.ofByteArray(content));
        var header = Pattern.compile("\"([^\"]+)\":\"([^\"]*)\"").matcher(find(upload, "\"headers\":\\{([^}]*)"));
        while (header.find()) {
            if (!header.group(1).equalsIgnoreCase("content-length")) { // the client sets it, and lets nobody else
                request.header(header.group(1), header.group(2));
            }
        }
        send(request);
    }

    static void finish(String asset) throws Exception {
        while (true) {
            String status = new String(send(request("/query_status/" + asset + "?wait=30")));
            if (field(status, "state").equals("failed")) throw new IllegalStateException(status);
            if (status.contains("\"finished\":true")) return;
        }
    }

    static String post(String path, String json) throws Exception {
        var request = request(path).header("Content-Type", "application/json").POST(BodyPublishers.ofString(json));
        return new String(send(request));
    }

    static HttpRequest.Builder request(String path) {
        return HttpRequest.newBuilder(URI.create(url + path)).header("Authorization", "Bearer " + System.getenv("TOKEN"));
    }

    static byte[] send(HttpRequest.Builder request) throws Exception {
        var answer = CLIENT.send(request.build(), BodyHandlers.ofByteArray());
        if (answer.statusCode() == 503) {
            Thread.sleep(2000);
            return send(request);
        }
        if (answer.statusCode() >= 300) throw new IllegalStateException(answer + " " + new String(answer.body()));
        return answer.body();
    }

    /** The standard library has no JSON parser. */
    static String field(String json, String name) {
        return find(json, "\"" + name + "\":\"([^\"]*)\"");
    }

    static String find(String text, String pattern) {
        return Pattern.compile(pattern).matcher(text).results().findFirst().orElseThrow().group(1);
    }
}
