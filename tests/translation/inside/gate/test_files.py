"""The gate's readers of texts, sounds and weights, on files as people save them."""

import json
import re

import numpy as np
import onnx
import pytest
import soundfile

from harness.translation import repositories
from polyshare.toolkit.data.files import sources
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.inference.pretrained import media
from polyshare.toolkit.inference.pretrained.preprocessing import Preprocessor
from polyshare.toolkit.model_files.onnx_operators import OperatorRefused
from polyshare.toolkit.programs.gate.admit import admit
from polyshare.toolkit.programs.gate.canonical import canonical
from polyshare.toolkit.programs.onnx_files.weights import DATA, Weights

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


def _samples(path, takes):
    model = Preprocessor(path.parent, {"takes": [takes], "task": "classification"})
    return list(media.stream(sources.find_sources(path, path.name), model, ReadingReport(), {}))


@pytest.mark.parametrize("name", TEXTS)
def test_texts(tmp_path, name):
    content = TEXTS[name]
    (tmp_path / name).write_bytes(content if isinstance(content, bytes) else content.encode())
    assert [one.texts for one in _samples(tmp_path / name, "text")] == [(A,), (B,)]


@pytest.mark.parametrize("name", REFUSED)
def test_file_without_texts_is_refused_by_name(tmp_path, name):
    (tmp_path / name).write_text(REFUSED[name])
    with pytest.raises(Unreadable, match=re.escape(name)):
        _samples(tmp_path / name, "text")


def test_sounds(tmp_path):
    """A second of 440 Hz is that in every format, rate and number of channels."""
    config = {"feature_extractor_type": "Wav2Vec2FeatureExtractor", "sampling_rate": 16000, "do_normalize": False}
    (tmp_path / "preprocessor_config.json").write_text(json.dumps(config))
    for name, rate, channels in (("a.wav", 8000, 1), ("b.WAV", 44100, 2), ("c.flac", 96000, 2), ("d.mp3", 48000, 1)):
        tone = 0.5 * np.sin(np.arange(rate) * 2 * np.pi * 440 / rate)
        soundfile.write(tmp_path / name, np.column_stack([tone] * channels), rate)
        values = _samples(tmp_path / name, "sound")[0].read()["input_values"]
        assert (len(values), np.abs(np.fft.rfft(values)).argmax(), round(values.std() * 20)) == (16000, 440, 7), name


def test_weights(tmp_path):
    """Both forms of a file have the same tensors, and the single file has the bytes that protobuf writes."""
    repositories.sentiment(tmp_path)
    kept, one, two = Weights(), tmp_path / "one.onnx", tmp_path / "two.onnx"
    model = onnx.ModelProto.FromString(canonical(admit(tmp_path / "model/onnx/model.onnx", kept)))
    kept.save(model, one)
    kept.save(model, two, limit=0)
    assert one.read_bytes() == onnx.load(one).SerializeToString(deterministic=True)
    assert (tmp_path / DATA).stat().st_size == 2000 * 64 * 4
    assert canonical(onnx.load(one)) == canonical(onnx.load(two))
    for at, value, message in ((0, "one.onnx", "another file"), (1, "4", "beyond the end"), (2, "8", "shape needs")):
        model = onnx.load(two, load_external_data=False)
        next(tensor for tensor in model.graph.initializer if tensor.external_data).external_data[at].value = value
        (tmp_path / "wrong.onnx").write_bytes(model.SerializeToString())
        with pytest.raises(OperatorRefused, match=message):
            admit(tmp_path / "wrong.onnx", kept)
