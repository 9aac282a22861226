#!/bin/sh
# Generates proto/gen/*.ts from proto/*.proto with the compiler and plugin pinned in package-lock.json.
set -eu
cd "$(dirname "$0")"
# Writes to a new directory, so that the old code stays usable until generation succeeds.
rm -rf gen.new && mkdir gen.new
PATH="$PWD/../node_modules/.bin:$PATH"
protoc --plugin=../node_modules/.bin/protoc-gen-ts_proto --ts_proto_out=gen.new --proto_path=. \
  --ts_proto_opt=esModuleInterop=true,importSuffix=.ts,oneof=unions-value,useReadonlyTypes=true,outputServices=grpc-js,outputClientImpl=false,outputJsonMethods=false,unrecognizedEnum=false,enumsAsLiterals=true,removeEnumPrefix=true,useDate=false,useJsTypeOverride=true,exportCommonSymbols=false,outputIndex=false \
  ./*.proto
# The plugin cannot give a field its own type, so this types the warnings, which then need a code (base/warning.ts).
sed -i -E '
  /^  readonly kernelWarning\?:$/N
  s/^(  readonly (notes|warnings?|kernelWarning)(\?:[ |\n]*|: readonly ))string/\1import("..\/base\/warning.ts").WarningText/
  s/^(  readonly warning: )string/\1"" | import("..\/base\/warning.ts").WarningText/
' gen.new/*.ts
# Every decoder repeats these texts, and a daemon keeps its loaded source in memory.
sed -i -E '
  s/__tsProtoDecodeDepth/depth/g
  s/input instanceof BinaryReader \? input : new BinaryReader\(input\)/readerOf(input)/
  /const previousRecursionDepth =/{N;N;N;N;s/=.*/= enter(reader);/}
  s/length === undefined \? reader.len : reader.pos \+ length/endOf(reader, length)/
  s/(object\.[[:alnum:]?.]+) !== undefined && \1 !== null/\1 != null/
  $a function readerOf(input: BinaryReader | Uint8Array): BinaryReader { return input instanceof BinaryReader ? input : new BinaryReader(input); }
  $a function endOf(reader: BinaryReader, length?: number): number { return length === undefined ? reader.len : reader.pos + length; }
  $a function enter(reader: any): number { const depth = reader.depth ?? 0; if (depth >= 100) throw new globalThis.Error("protobuf decode recursion limit exceeded"); reader.depth = depth + 1; return depth; }
' $(grep -l __tsProtoDecodeDepth gen.new/*.ts)
rm -rf gen && mv gen.new gen
