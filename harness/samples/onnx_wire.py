"""ONNX files in protobuf's wire format, for tests that have no ONNX library. The numbers are those of onnx.proto."""


def field(number, *contents):
    """A field with a length."""
    content = b"".join(one.encode() if isinstance(one, str) else one for one in contents)
    return varint(number << 3 | 2) + varint(len(content)) + content


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def node(operator, domain="", *more):
    return field(1, field(4, operator), field(7, domain), *more)


def model_with(operator, domain=""):
    return field(7, node(operator, domain))
