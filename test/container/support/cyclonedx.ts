// Validates bills of materials against CycloneDX's own JSON schema. Its 7 MB package is downloaded on first use, because
// every installation from a clone would get a devDependency.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Ajv } from "ajv";
import { unpackNpmPackage } from "../../../deploy/packaging/package/downloads.ts";
import { cachePath } from "../../support/setup-cache.ts";

const LIBRARY = "@cyclonedx/cyclonedx-library";

const readJson = (path: string): object => JSON.parse(readFileSync(path, "utf8")) as object;

/** Unpacks the schema below `scratch`. */
export function assertValidSbom(paths: readonly string[], scratch: string): void {
  const lockFile = join(import.meta.dirname, "cyclonedx-lock.json");
  unpackNpmPackage({ name: LIBRARY, lockFile, cache: cachePath("cyclonedx"), modules: scratch });
  const schema = (name: string): object => readJson(join(scratch, LIBRARY, `res/schema/${name}.SNAPSHOT.schema.json`));
  // Formats apply to dates and addresses, which the packages' files do not have.
  const ajv = new Ajv({ strict: false, validateFormats: false });
  for (const name of ["spdx", "jsf-0.82"])
    ajv.addSchema(schema(name), `http://cyclonedx.org/schema/${name}.SNAPSHOT.schema.json`);
  const validate = ajv.compile(schema("bom-1.6"));
  for (const path of paths) assert.ok(validate(readJson(path)), `${path}: ${ajv.errorsText(validate.errors)}`);
}
