// Encodes messages with one reused writer, because growing a new writer's buffer costs more than the encoding.

import { BinaryWriter } from "@bufbuild/protobuf/wire";

let idle: BinaryWriter | undefined;

export function encoded<T>(type: { encode(message: T, writer: BinaryWriter): BinaryWriter }, message: T): Uint8Array {
  const writer = idle ?? new BinaryWriter();
  // A writer that throws holds part of a message, so it is not reused.
  idle = undefined;
  const bytes = type.encode(message, writer).finish();
  idle = writer;
  return bytes;
}
