// Converts secrets and configs to and from Docker's JSON. Pure.

import type { FileDetails } from "../../../proto/gen/files.ts";
import type { FileSpec } from "../../../proto/gen/specs.ts";
import { normalizeFile } from "../../../proto/model/objects.ts";
import type { Fields } from "./fields.ts";
import { metaFields } from "./objects.ts";
import type { Json } from "./value.ts";

export const NO_DRIVERS = "secret drivers are not supported; the managers store all secrets";

export function fileJson({ data, file }: FileDetails): Json {
  const { id, meta, spec } = normalizeFile(file);
  return {
    ID: id,
    ...metaFields(meta),
    Spec: {
      Name: spec.name,
      Labels: spec.labels,
      ...(data.length === 0 ? {} : { Data: Buffer.from(data).toString("base64") }),
      ...(spec.templateDriver === "" ? {} : { Templating: { Name: spec.templateDriver } }),
    },
  };
}

/** Throws InvalidArgument. */
export function readFile(body: Fields): { readonly spec: FileSpec; readonly data: Uint8Array } {
  if (body.object("Driver").string("Name") !== "") throw body.invalid("Driver", NO_DRIVERS);
  const encoded = body.string("Data").replace(/[\r\n]/g, "");
  if (encoded.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(encoded))
    throw body.invalid("Data", "it must be base64");
  const templateDriver = body.object("Templating").string("Name");
  return {
    spec: { name: body.string("Name"), labels: body.stringMap("Labels"), templateDriver },
    data: Buffer.from(encoded, "base64"),
  };
}
