// The main job with the client that openapi-generator makes from docs/openapi.json. See runner.py.

import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.Base64;
import java.util.HexFormat;
import java.util.UUID;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.*;
import org.openapitools.client.model.*;

public class Generated {
    static final ApiClient CLIENT = new ApiClient();
    static final double WAIT_SECONDS = 5; // the client gives up after 10 seconds of silence

    public static void main(String[] arguments) throws Exception {
        CLIENT.setBasePath(arguments[0]);
        CLIENT.setBearerToken(System.getenv("TOKEN"));
        byte[] rows = Files.readAllBytes(Path.of("rows.csv"));
        String digest = "sha256:" + HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(rows));
        var file = new ModelFile().path("rows.csv").size((long) rows.length).digest(digest);
        file.setData(Base64.getEncoder().encodeToString(rows));
        var files = new RegisterDataset().name("generated-rows").addFilesItem(file);
        String dataset = new RegisterDatasetApi(CLIENT).registerDatasetPost(files, null, null).getId();

        var training = new RegisterModel().name("generated-model").dataset(dataset).image("uv:sklearn");
        String model = new RegisterModelApi(CLIENT).registerModelPost(UUID.randomUUID().toString(), null, training).getId();

        var assets = new FetchAssetApi(CLIENT);
        finish(model);
        Files.move(assets.fetchAssetArchive(model, null).toPath(), Path.of("model.tar"));
        while (!Files.exists(Path.of("onnx.tar"))) {
            try {
                Files.move(assets.fetchAssetOnnx(model, WAIT_SECONDS).toPath(), Path.of("onnx.tar"));
            } catch (ApiException error) {
                if (error.getCode() != 503) throw error;
            }
        }
    }

    static void finish(String asset) throws ApiException {
        while (true) {
            Status status = new QueryStatusApi(CLIENT).queryStatusGet(asset, WAIT_SECONDS, null);
            if (status.getState().equals("failed")) throw new IllegalStateException(status.getReason());
            if (status.getFinished()) return;
        }
    }
}
