"""Checks the gate's readers of texts, sounds and weights. Runs in uv:gate: `gate_files.py PROGRAMS FOLDER`.

Prints the tables that are read wrongly.
"""

import json
import sys
from pathlib import Path

import numpy as np

A, B = "Slow, dull, and far too long.", "I loved the café scene"
TEXTS = {
    "header.csv": f'text\n"{A}"\n{B}\n',
    "unquoted.csv": f"text\n{A}\n{B}\n",
    "bare.csv": f'"{A}"\n{B}\n',
    "bare-unquoted.csv": f"{A}\n{B}\n",
    "other-name.csv": f"Kommentar\n{A}\n{B}\n",
    "labels.csv": f'sentiment,Review Text\nnegative,"{A}"\npositive,{B}\n',
    "bare-labels.csv": f'"{A}",negative\n{B},positive\n',
    "bare-numbers.tsv": f"0\t{A}\n1\t{B}\n",
    "pandas.csv": f',review,label\n0,"{A}",0\n1,{B},1\n',
    "numbered.csv": f'review,body\n1,"{A}"\n2,{B}\n',
    "excel.csv": f"\ufeffReviews of May;\r\n;\r\nstars;text\r\n1;{A}\r\n5;{B}\r\n",
    "spaced.csv": f'id, comment\n1, "{A}"\n2, {B}\n',
    "list.txt": f"{A}\n\n{B}",
    "windows.txt": f"{A}\r\n{B}\r\n".encode("utf-16"),
    "labelled.txt": f"{A}\t0\n{B}\t1\n",
    "lines.jsonl": "\n".join(json.dumps({"id": "x", "text": one}) for one in (A, B)),
    "list.json": json.dumps([A, B]),
}
REFUSED = {"empty.txt": "", "numbers.csv": "1,2\n3,4\n", "only-header.csv": "text\n", "photo.jpg": "x"}


def _samples(path, takes, report=None):
    from polyshare.data.files import sources
    from polyshare.data.report import ReadingReport
    from polyshare.inference.pretrained import media
    from polyshare.inference.pretrained.preprocessing import Preprocessor

    model = Preprocessor(path.parent, {"takes": [takes], "task": "classification"})
    return list(media.stream(sources.find(path, path.name), model, report or ReadingReport(), {}))


def texts(folder):
    from polyshare.data.report import Unreadable

    for name, content in (TEXTS | REFUSED).items():
        (folder / name).write_bytes(content if isinstance(content, bytes) else content.encode())
        try:
            found = [one.texts for one in _samples(folder / name, "text")]
        except Unreadable as error:
            found = str(error)
        if (name not in found) if name in REFUSED else (found != [(A,), (B,)]):
            print(name, found)


def sounds(folder):
    """A second of 440 Hz is that in every format, rate and number of channels."""
    import soundfile

    config = {"feature_extractor_type": "Wav2Vec2FeatureExtractor", "sampling_rate": 16000, "do_normalize": False}
    (folder / "preprocessor_config.json").write_text(json.dumps(config))
    for name, rate, channels in (("a.wav", 8000, 1), ("b.WAV", 44100, 2), ("c.flac", 96000, 2), ("d.mp3", 48000, 1)):
        tone = 0.5 * np.sin(np.arange(rate) * 2 * np.pi * 440 / rate)
        soundfile.write(folder / name, np.column_stack([tone] * channels), rate)
        values = _samples(folder / name, "sound")[0].read()["input_values"]
        assert (len(values), np.abs(np.fft.rfft(values)).argmax(), round(values.std() * 20)) == (16000, 440, 7), name


def weights(folder):
    """Both forms of a file have the same tensors, and the single file has the bytes that protobuf writes."""
    import onnx
    import repositories
    from admit import Refused, admit
    from canonical import canonical
    from weights import DATA, Weights

    repositories.sentiment(folder)
    kept, one, two = Weights(), folder / "one.onnx", folder / "two.onnx"
    model = onnx.ModelProto.FromString(canonical(admit(folder / "model/onnx/model.onnx", kept)))
    kept.save(model, one)
    kept.save(model, two, limit=0)
    assert one.read_bytes() == onnx.load(one).SerializeToString(deterministic=True)
    assert (folder / DATA).stat().st_size == 2000 * 64 * 4
    assert canonical(onnx.load(one)) == canonical(onnx.load(two))
    for at, value, message in ((0, "one.onnx", "another file"), (1, "4", "beyond the end"), (2, "8", "shape needs")):
        model = onnx.load(two, load_external_data=False)
        next(tensor for tensor in model.graph.initializer if tensor.external_data).external_data[at].value = value
        (folder / "wrong.onnx").write_bytes(model.SerializeToString())
        try:
            answer = type(admit(folder / "wrong.onnx", kept)).__name__
        except Refused as error:
            answer = str(error)
        assert message in answer, answer


if __name__ == "__main__":
    sys.path.insert(0, sys.argv[1])
    for check in (texts, sounds, weights):
        check(Path(sys.argv[2]))
