import ai.onnxruntime.OnnxTensor;
import ai.onnxruntime.OrtEnvironment;
import java.util.Map;

/** Names the species of one penguin. */
public class Predict {
  public static void main(String[] arguments) throws Exception {
    var runtime = OrtEnvironment.getEnvironment();
    var row =
        Map.of(
            "island", OnnxTensor.createTensor(runtime, new String[] {"Biscoe"}),
            "bill_length_mm", OnnxTensor.createTensor(runtime, new double[] {47.5}),
            "bill_depth_mm", OnnxTensor.createTensor(runtime, new double[] {14.2}),
            "flipper_length_mm", OnnxTensor.createTensor(runtime, new double[] {214}),
            "body_mass_g", OnnxTensor.createTensor(runtime, new double[] {Double.NaN}),
            "sex", OnnxTensor.createTensor(runtime, new String[] {"female"}));
    try (var session = runtime.createSession("current/standalone.onnx");
        var answer = session.run(row)) {
      var refused = (boolean[]) answer.get("refused").get().getValue();
      if (refused[0]) {
        throw new IllegalArgumentException("the model refuses this row");
      }
      var labels = (String[]) answer.get("label").get().getValue();
      var probabilities = (double[][]) answer.get("probabilities").get().getValue();
      System.out.println(labels[0] + " " + java.util.Arrays.toString(probabilities[0]));
    }
  }
}
