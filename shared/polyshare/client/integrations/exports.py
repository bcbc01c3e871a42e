"""Describes an asset in the formats of other tools, such as CycloneDX and Croissant, for `polyshare export`.

Each export is made from the asset's document, checked against the ledger. The formats in `SIGNED` are signed with the
user's own key: the signature says that the key's holder found the files to be the registered ones.
"""

from __future__ import annotations

import base64
import json
import mimetypes
import re
import time
from collections.abc import Callable, Mapping
from hashlib import sha256
from pathlib import Path, PurePosixPath
from typing import Any
from urllib.parse import quote

import rfc8785
import yaml

from polyshare.client import Client
from polyshare.client.fetching.untranslated import why_untranslated
from polyshare.core.api import AssetDocument, Relative
from polyshare.core.domain.card import CARD_NAMES, MAX_CARD_BYTES, Card, field_name
from polyshare.core.domain.manifest import LIST
from polyshare.core.domain.metadata import Metadata
from polyshare.core.transport.addresses import function_url
from polyshare.errors import Conflict, Invalid, Misconfigured
from polyshare.verify.document import DOCUMENT

SIGNED = ("model-signing", "provenance")
_GIT = (".git", ".github", ".gitattributes", ".gitignore")  # model-signing never reads them
_PAYLOAD = "application/vnd.in-toto+json"
_MEDIA_TYPES = {  # the same on every machine: Python lacks them, or asks the operating system
    ".csv": "text/csv",
    ".md": "text/markdown",
    ".parquet": "application/x-parquet",  # this and the next are the names that mlcroissant reads
    **dict.fromkeys((".jsonl", ".ndjson"), "application/jsonlines"),
    **dict.fromkeys((".arrow", ".feather"), "application/vnd.apache.arrow.file"),
    **dict.fromkeys((".yaml", ".yml"), "application/yaml"),
    **dict.fromkeys((".gz", ".tgz"), "application/gzip"),
    ".bz2": "application/x-bzip2",
    ".xz": "application/x-xz",
    ".zst": "application/zstd",
    ".zip": "application/zip",
    ".xlsx": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
    ".webp": "image/webp",
    ".flac": "audio/flac",
}


def export(client: Client, ref: str, form: str, key: Path | None = None) -> bytes:
    """An asset in one of FORMATS. `key` is the PEM file of an EC private key. Raises Invalid, Conflict."""
    if (key is None) == (form in SIGNED):
        raise Invalid(f"{form} needs a key (--key)" if key is None else f"{form} is not signed: remove the key")
    document = client.checked_document(ref)
    made = FORMATS[form](client, document)
    if key is not None:
        envelope, hint = _sign(rfc8785.dumps(made), key)
        made = envelope if form == "provenance" else _bundle(envelope, hint)
    return made.encode() if isinstance(made, str) else json.dumps(made, indent=2, ensure_ascii=False).encode() + b"\n"


def kserve_manifest(client: Client, ref: str) -> str:
    """A manifest of KServe that serves a model's ONNX translation."""
    document, name = _translated(client, ref)
    short = re.sub("[^a-z0-9-]", "-", name)
    if not short[0].isalpha():  # KServe's names begin with a letter
        short = f"model-{short}"
    quoted = short if yaml.safe_load(short) == short and len(short) > 1 else f'"{short}"'  # such as no, null or y
    url = f"{function_url(client.profile.url, 'fetch_asset').rstrip('/')}/{document.id}/triton/{short}.tar"
    return f"""\
# The model on the ledger: {document.address}
# Unless it is public, KServe needs a token: see docs/serving.md
apiVersion: serving.kserve.io/v1beta1
kind: InferenceService
metadata:
  name: {quoted}
spec:
  predictor:
    model:
      modelFormat:
        name: onnx
      protocolVersion: v2
      storageUri: {url}
"""


def _model_signing(client: Client, document: AssetDocument) -> Mapping[str, Any]:
    """The statement that OpenSSF's model-signing 1.x signs."""
    listed = [file for file in client.files(document) if PurePosixPath(file.path).parts[0] not in _GIT]
    listed.sort(key=lambda file: PurePosixPath(file.path))
    whole = sha256(b"".join(bytes.fromhex(file.sha256) for file in listed)).hexdigest()
    ignored = [*_GIT, DOCUMENT, LIST, "model.sig"]
    return {
        "_type": "https://in-toto.io/Statement/v1",
        "subject": [{"name": document.name or document.id, "digest": {"sha256": whole}}],
        "predicateType": "https://model_signing/signature/v1.0",
        "predicate": {
            "serialization": {
                "method": "files",
                "hash_type": "sha256",
                "allow_symlinks": False,
                "ignore_paths": ignored,
            },
            "resources": [{"name": file.path, "algorithm": "sha256", "digest": file.sha256} for file in listed],
        },
    }


def _provenance(client: Client, document: AssetDocument) -> Mapping[str, Any]:
    """The run record of a job, in-toto's SLSA provenance. The SHA-256 of its RFC 8785 form is on the ledger."""
    if document.result is None:
        raise Conflict(f"{document.id} is not the result of a job, so it has no provenance")
    return document.result.run


def _cyclonedx(client: Client, document: AssetDocument) -> Mapping[str, Any]:
    """An ML-BOM: the asset with its files, its ancestors, and the packages that made it."""
    own, *ancestors = document.lineage
    files = [
        {"type": "file", "name": file.path, "hashes": [{"alg": "SHA-256", "content": file.sha256}]}
        for file in client.files(document)
    ]
    run = document.result.run if document.result else {}
    wheels = run["predicate"]["buildDefinition"]["internalParameters"]["wheels"] if run else []
    packages = [
        {
            "type": "library",
            "bom-ref": f"pkg:pypi/{wheel['name']}@{wheel['version']}",
            "name": wheel["name"],
            "version": wheel["version"],
            "purl": f"pkg:pypi/{wheel['name']}@{wheel['version']}",
            "hashes": [{"alg": "SHA-256", "content": wheel["sha256"]}],
        }
        for wheel in wheels
    ]
    uses = [{"ref": one.address, "dependsOn": list(dict.fromkeys(one.parents))} for one in ancestors]
    made_from = [*dict.fromkeys(own.parents), *(package["bom-ref"] for package in packages)]
    return {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "serialNumber": f"urn:uuid:{document.id}",
        "version": 1,
        "metadata": {"timestamp": _time(document), "component": {**_component(own, document), "components": files}},
        "components": [*map(_component, ancestors), *packages],
        "dependencies": [{"ref": own.address, "dependsOn": made_from}, *uses],
    }


def _component(relative: Relative, document: AssetDocument | None = None) -> dict[str, Any]:
    is_data = relative.kind == "dataset"
    fields = _fields(document) if document else {}
    revoked = relative.revoked or (document is not None and document.revoked is not None)  # the ledger's word
    return {
        "type": "data" if is_data else "machine-learning-model",
        "bom-ref": relative.address,
        "name": relative.name or relative.id or relative.address,
        **({"group": relative.organisation} if relative.organisation else {}),
        **({"version": str(relative.version)} if relative.version else {}),
        "properties": [
            {"name": f"polyshare:{name}", "value": str(value)}
            for name, value in {"contract": relative.address, "revoked": revoked, **fields}.items()
        ],
    }


def _croissant(client: Client, document: AssetDocument) -> Mapping[str, Any]:
    """Croissant metadata of a dataset, with URLs that any HTTP client can read if it is public."""
    if document.kind != "dataset":
        raise Conflict(f"{document.id} is no dataset: Croissant describes only datasets")
    fields = {field_name(name): value for name, value in _fields(document).items()}
    listed = list(client.files(document))
    if card := next((file for file in listed if file.path in CARD_NAMES), None):  # older assets lack its fields
        with client.open(document, card, allow_revoked=True) as opened:
            fields |= Card.read(opened.read(MAX_CARD_BYTES)).metadata(fields)
    name = f"{document.organisation}/{document.name or document.id}"
    url = f"{function_url(client.profile.url, 'hf').rstrip('/')}/datasets/{name}"
    commit = document.address.removeprefix("0x")
    files = [
        {
            "@type": "cr:FileObject",
            "@id": file.path,
            "name": file.path,
            "contentUrl": f"{url}/resolve/{commit}/{quote(file.path)}",
            "contentSize": f"{file.size} B",
            "encodingFormat": _media_type(file.path),
            "sha256": file.sha256,
        }
        for file in listed
    ]
    return {
        "@context": _CROISSANT,
        "@type": "sc:Dataset",
        "conformsTo": "http://mlcommons.org/croissant/1.0",
        "name": document.name or document.id,
        "description": str(fields.get("description") or f"{name}, version {document.version or 1}"),
        "license": str(fields.get("licence") or "unknown"),
        **({"keywords": re.split(", *", str(fields["tags"]))} if fields.get("tags") else {}),
        "url": url,
        "version": f"{document.version or 1}.0.0",
        "datePublished": _time(document),
        "identifier": document.address,
        "distribution": files,
    }


def _media_type(path: str) -> str:
    """The media type of a file's own bytes, by its last suffix: a.csv.gz is gzip."""
    suffix = PurePosixPath(path).suffix.lower()
    return _MEDIA_TYPES.get(suffix) or mimetypes.guess_type(f"file{suffix}")[0] or "application/octet-stream"


def _mlmodel(client: Client, document: AssetDocument) -> str:
    """MLflow's description of an ONNX model, for the folder with model.onnx."""
    translation, _ = _translated(client, document.id)
    return f"""\
flavors:
  onnx:
    data: model.onnx
  python_function:
    data: model.onnx
    loader_module: mlflow.onnx
model_uuid: {translation.id.replace("-", "")}
"""


FORMATS: Mapping[str, Callable[[Client, AssetDocument], Any]] = {
    "model-signing": _model_signing,
    "provenance": _provenance,
    "cyclonedx": _cyclonedx,
    "croissant": _croissant,
    "mlmodel": _mlmodel,
}


def _translated(client: Client, ref: str) -> tuple[AssetDocument, str]:
    """The translation of a model, or `ref` itself if it is one, and the model's name."""
    document = client.translation(ref) or client.checked_document(ref)
    if document.kind != "translation" or document.result is None:
        raise Conflict(why_untranslated(document, ref))
    document.refuse_revoked(ref)
    model = next((one for one in document.lineage[1:] if one.kind != "dataset"), None)
    return document, (model.name if model else None) or "model"


def _fields(document: AssetDocument) -> dict[str, Any]:
    sealed = (document.metadata, document.result.metadata if document.result else None)
    return {name: value for one in sealed if one for name, value in Metadata.from_json(one).values().items()}


def _time(document: AssetDocument) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(document.created))


def _sign(statement: bytes, key: Path) -> tuple[dict[str, Any], str]:
    """A DSSE envelope (github.com/secure-systems-lab/dsse), and the SHA-256 of the public key's PEM form."""
    # Late, because only a signed export needs this library, which loads slowly.
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec

    algorithms = {"secp256r1": hashes.SHA256(), "secp384r1": hashes.SHA384(), "secp521r1": hashes.SHA512()}
    try:
        private = serialization.load_pem_private_key(key.read_bytes(), None)
        if not isinstance(private, ec.EllipticCurvePrivateKey) or private.curve.name not in algorithms:
            raise ValueError("it is of another type")
    except (OSError, ValueError, TypeError, UnsupportedAlgorithm) as error:
        make = "openssl ecparam -name prime256v1 -genkey -noout -out key.pem"
        raise Misconfigured(f"{key} is no EC private key without a passphrase: {error}; to make one: {make}") from error
    encoded = b"DSSEv1 %d %b %d %b" % (len(_PAYLOAD), _PAYLOAD.encode(), len(statement), statement)
    public = private.public_key().public_bytes(
        serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    signature = private.sign(encoded, ec.ECDSA(algorithms[private.curve.name]))
    hint = sha256(public).hexdigest()
    signatures = [{"keyid": hint, "sig": base64.b64encode(signature).decode()}]
    payload = base64.b64encode(statement).decode()
    return {"payload": payload, "payloadType": _PAYLOAD, "signatures": signatures}, hint


def _bundle(envelope: Mapping[str, Any], hint: str) -> dict[str, Any]:
    """A Sigstore bundle without an entry in a transparency log: the asset's record is on the ledger."""
    return {
        "mediaType": "application/vnd.dev.sigstore.bundle.v0.3+json",
        "verificationMaterial": {"publicKey": {"hint": hint}, "tlogEntries": []},
        "dsseEnvelope": envelope,
    }


_CROISSANT = {
    "@language": "en",
    "@vocab": "https://schema.org/",
    "citeAs": "cr:citeAs",
    "column": "cr:column",
    "conformsTo": "dct:conformsTo",
    "cr": "http://mlcommons.org/croissant/",
    "rai": "http://mlcommons.org/croissant/RAI/",
    "data": {"@id": "cr:data", "@type": "@json"},
    "dataType": {"@id": "cr:dataType", "@type": "@vocab"},
    "dct": "http://purl.org/dc/terms/",
    "examples": {"@id": "cr:examples", "@type": "@json"},
    **{
        name: f"cr:{name}"
        for name in (
            *("extract", "field", "fileProperty", "fileObject", "fileSet", "format", "includes", "isLiveDataset"),
            *("jsonPath", "key", "md5", "parentField", "path", "recordSet", "references", "regex", "repeated"),
            *("replace", "separator", "source", "subField", "transform"),
        )
    },
    "sc": "https://schema.org/",
}
