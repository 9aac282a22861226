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
rm -rf gen && mv gen.new gen
