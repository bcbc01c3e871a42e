"""Controls the translation of a trained model to ONNX (docs/translation.md).

`model_search` finds the model among an asset's files. `pipeline` runs its translator, and then the gate, which compares
the ONNX file with the original. Both run in sandboxes, and their code is in the toolkit. `certify` writes the results
into the `certificate`.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.runner.translation.certificate import Certificate, decode_certificate
    from polyshare.runner.translation.excerpts import DESCRIPTIONS, ReadExcerpt, excerpt_folder, is_within
    from polyshare.runner.translation.isolated_find import find_model_isolated
    from polyshare.runner.translation.model_search import NativeModel, find_model, framework_of
    from polyshare.runner.translation.options import REDUCED, ConversionOptions
    from polyshare.runner.translation.required_inputs import breaking_changes, input_differences
    from polyshare.runner.translation.translators import GATE, TRANSLATORS, Translator, translator_named
else:
    __getattr__, __dir__ = import_on_use(__file__)
