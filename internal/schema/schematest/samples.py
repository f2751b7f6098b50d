"""Writes samples.json: what Confluent's serializers register, and the bytes that they make of some values.

Install confluent-kafka[avro,json,protobuf,schemaregistry] and grpcio-tools, and run this file.
"""

import base64
import datetime
import decimal
import importlib
import json
import sys
import sysconfig
import tempfile
import uuid
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext, Serializer
from google.protobuf.json_format import ParseDict
from grpc_tools import protoc

AVRO_CUSTOMER = {"type": "record", "name": "shop.Customer", "fields": [{"name": "name", "type": "string"}]}
AVRO_ORDER = {
    "type": "record",
    "name": "shop.Order",
    "fields": [
        {"name": "id", "type": "long"},
        {"name": "customer", "type": "shop.Customer"},
        {"name": "note", "type": ["null", "string"], "default": None},
        {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}, "default": "NEW"},
    ],
}
AVRO_TYPES = {
    "type": "record",
    "name": "Types",
    "fields": [
        {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
        {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
        {"name": "uuid", "type": {"type": "string", "logicalType": "uuid"}},
        {"name": "raw", "type": "bytes"},
        {"name": "ratios", "type": {"type": "array", "items": "double"}},
        {"name": "tags", "type": {"type": "map", "values": "boolean"}},
        {"name": "next", "type": ["null", "Types"]},
    ],
}
JSON_CUSTOMER = {"title": "Customer", "type": "object", "properties": {"name": {"type": "string"}}}
JSON_ORDER = {
    "title": "Order",
    "type": "object",
    "properties": {"id": {"type": "integer"}, "customer": {"$ref": "customer.json"}},
    "required": ["id"],
}
PROTO_FILES = {
    "customer.proto": 'syntax = "proto3"; package shop; message Customer { string name = 1; }',
    "order.proto": """syntax = "proto3";
        package shop;
        import "customer.proto";
        import "google/protobuf/timestamp.proto";
        import "google/type/money.proto";
        message Order {
          message Line { string item = 1; }
          int64 order_id = 1;
          Customer customer = 2;
          google.protobuf.Timestamp at = 3;
          google.type.Money total = 4;
          map<string, int32> counts = 5;
          bool paid = 6;
        }
        message Refund { string reason = 1; }""",
}
IN_HEADER = {"schema.id.serializer": header_schema_id_serializer}

# A topic, a serializer, a value, and the JSON that weir should show if that differs from the value.
type Case = tuple[str, Serializer, object, object]


def avro_samples(registry: SchemaRegistryClient) -> Iterator[Case]:
    registry.register_schema("avro-customer", Schema(json.dumps(AVRO_CUSTOMER), "AVRO"))
    schema = Schema(json.dumps(AVRO_ORDER), "AVRO", [SchemaReference("shop.Customer", "avro-customer", 1)])
    order = {"id": 2**62 + 1, "customer": {"name": "José"}, "note": "ring", "state": "PAID"}
    yield "avro", AvroSerializer(registry, schema), order, None
    yield "avro-header", AvroSerializer(registry, schema, conf=IN_HEADER), order, None
    yield "avro-string", AvroSerializer(registry, '"string"'), "José", None
    yield "avro-bytes", AvroSerializer(registry, '"bytes"'), b"\x00\xff", "\x00\xff"
    shown = {"price": 12.34, "at": 1767225600000, "uuid": str(uuid.UUID(int=7)), "raw": "\x00\xff"}
    shown |= {"ratios": [0.5], "tags": {"new": True}, "next": None}
    value = shown | {"price": decimal.Decimal("12.34"), "uuid": uuid.UUID(int=7), "raw": b"\x00\xff"}
    value["at"] = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)
    yield "avro-types", AvroSerializer(registry, json.dumps(AVRO_TYPES)), value, shown


def json_samples(registry: SchemaRegistryClient) -> Iterator[Case]:
    registry.register_schema("json-customer", Schema(json.dumps(JSON_CUSTOMER), "JSON"))
    schema = Schema(json.dumps(JSON_ORDER), "JSON", [SchemaReference("customer.json", "json-customer", 1)])
    yield "json", JSONSerializer(schema, registry), {"id": 7, "customer": {"name": "José"}}, None


def compile_protobuf() -> ModuleType:
    with tempfile.TemporaryDirectory() as folder:
        for name, text in PROTO_FILES.items():
            Path(folder, name).write_text(text)
        includes = [folder, Path(protoc.__file__).with_name("_proto"), sysconfig.get_path("purelib")]
        if protoc.main(["protoc", *(f"-I{path}" for path in includes), f"--python_out={folder}", *PROTO_FILES]):
            raise RuntimeError("protoc has failed")
        sys.path.append(folder)
        return importlib.import_module("order_pb2")


def protobuf_samples(registry: SchemaRegistryClient) -> Iterator[Case]:
    types = compile_protobuf()
    order = {"order_id": "7", "customer": {"name": "José"}, "at": "2026-01-01T00:00:00Z"}
    order |= {"total": {"currency_code": "EUR", "units": "3", "nanos": 0}, "counts": {"tea": 2}, "paid": False}
    for topic, kind, shown, conf in [
        ("protobuf", types.Order, order, None),
        ("protobuf-nested", types.Order.Line, {"item": "tea"}, None),
        ("protobuf-second", types.Refund, {"reason": "late"}, None),
        ("protobuf-header", types.Refund, {"reason": "late"}, IN_HEADER),
    ]:
        yield topic, ProtobufSerializer(kind, registry, conf), ParseDict(shown, kind()), shown


def serialize(topic: str, serializer: Serializer, value: object, shown: object) -> dict[str, str]:
    context = SerializationContext(topic, MessageField.VALUE, [])
    sample = {"topic": topic, "value": base64.b64encode(serializer(value, context)).decode()}
    sample["json"] = json.dumps(shown or value, ensure_ascii=False, separators=(",", ":"))
    for _, header in context.headers:
        sample["header"] = base64.b64encode(header).decode()
    if hasattr(value, "DESCRIPTOR"):
        sample["message"] = value.DESCRIPTOR.full_name
    return sample


def main() -> None:
    registry = SchemaRegistryClient.new_client({"url": "mock://"})
    cases = [*avro_samples(registry), *json_samples(registry), *protobuf_samples(registry)]
    records = [serialize(*case) for case in cases]
    schemas = []
    for subject in sorted(registry.get_subjects()):
        latest = registry.get_latest_version(subject)
        identity = {"subject": subject, "version": latest.version, "id": latest.schema_id, "guid": latest.guid}
        schemas.append(identity | latest.schema.to_dict())
    text = json.dumps({"schemas": schemas, "records": records}, ensure_ascii=False, indent=1)
    Path(__file__).with_suffix(".json").write_text(text + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
