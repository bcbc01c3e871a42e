import ai.onnxruntime.OnnxJavaType;
import ai.onnxruntime.OnnxTensor;
import ai.onnxruntime.OrtEnvironment;
import java.io.File;
import java.nio.ByteBuffer;
import java.util.Map;
import javax.imageio.ImageIO;

/** Names the class of the upright photo that is its argument. */
public class Classify {
  public static void main(String[] arguments) throws Exception {
    var photo = ImageIO.read(new File(arguments[0]));
    int rows = photo.getHeight(), columns = photo.getWidth();
    var pixels = ByteBuffer.allocateDirect(rows * columns * 3);
    for (int rgb : photo.getRGB(0, 0, columns, rows, null, 0, columns)) {
      pixels.put((byte) (rgb >> 16)).put((byte) (rgb >> 8)).put((byte) rgb);
    }
    var runtime = OrtEnvironment.getEnvironment();
    var shape = new long[] {rows, columns, 3};
    try (var frame = OnnxTensor.createTensor(runtime, pixels.flip(), shape, OnnxJavaType.UINT8);
        var session = runtime.createSession("current/standalone.onnx");
        var answer = session.run(Map.of("frame", frame))) {
      var refused = (boolean[]) answer.get("refused").get().getValue();
      if (refused[0]) {
        throw new IllegalArgumentException("the model refuses this frame");
      }
      var labels = (String[]) answer.get("label").get().getValue();
      var probabilities = (float[][]) answer.get("probabilities").get().getValue();
      System.out.println(labels[0] + " " + java.util.Arrays.toString(probabilities[0]));
    }
  }
}
