// The keys of a service's `x-tsswarm`, which holds the settings that Compose lacks. They come from the field table (proto/fields) and
// take the same values as their flags.

import { invalid } from "../../../../proto/base/errors.ts";
import { parseAddress } from "../../../../proto/base/ip.ts";
import { type Setting, settings } from "../../../../proto/fields/sections.ts";
import { typeOf } from "../../../../proto/fields/values.ts";
import { AUTOSCALE_KEYS } from "../../../../proto/fields/autoscale.ts";
import { type Named, withErrorContext } from "../location.ts";
import type { Extension, ExtensionScalar, Service } from "../types.ts";
import { type Field, type Reader, fields, named, noteComposeOnly, oneOrList, pathOf, fieldError } from "./field.ts";
import { routes } from "./routes.ts";
import { scrub } from "./scrub.ts";
import { text } from "./values.ts";
import { misplacedFailover } from "./failover.ts";

export const EXTENSION = "x-tsswarm";

/** This key has no row. It belongs to the items of `networks`, and is the `ip=` option of --network. */
export const NETWORK_ADDRESSES = "network_addresses";

/** A mapping with the keys of --autoscale. */
export const AUTOSCALE = "autoscale";
/** The mounts that get the options `multi-writer`, `single-copy` and `per-node` of --mount. */
export const SHARED_VOLUMES = "shared_volumes";
export const SINGLE_COPY_VOLUMES = "single_copy_volumes";
export const PER_NODE_VOLUMES = "per_node_volumes";
export const SHARED_STORAGE = "shared_storage";

/** Maps variables to secrets: the `env=` option of --secret. */
export const SECRET_ENV = "secret_env";

export function secretEnvOf(service: Service): Named<string> {
  return (service[EXTENSION]?.[SECRET_ENV] ?? {}) as Named<string>;
}

/** Each `name` is the key within x-tsswarm. */
export const EXTENSION_SETTINGS: readonly Setting[] = settings("compose")
  .filter(({ name }) => name.startsWith(`${EXTENSION}.`))
  .map((setting) => ({ ...setting, name: setting.name.slice(EXTENSION.length + 1) }));

/** Parses a single value, or one item of a list. Throws InvalidArgument. */
export function parseSetting({ name, row }: Setting, written: ExtensionScalar): unknown {
  const type = typeOf(row);
  const value = type.parse(String(written), name, row);
  type.check?.(value, row);
  return value;
}

/** Keeps the value as written, for merging and printing, after checking that it parses. */
function scalar(check: (written: ExtensionScalar) => unknown): Reader<ExtensionScalar> {
  return (field) => {
    const { node, reading } = field;
    if (node.kind === "list" || node.kind === "mapping" || node.kind === "null")
      throw fieldError(field, "must be a single value");
    const value = node.kind === "string" ? text(field) : node.kind === "number" ? Number(node.text) : node.text;
    const hasVariable = !reading.interpolates && String(value).includes("$");
    if (!hasVariable) withErrorContext(node.at, pathOf(field), () => check(value));
    return value;
  };
}

function checkAddress(written: ExtensionScalar): void {
  if (parseAddress(String(written)) === undefined)
    throw invalid(`invalid address "${written}": it must be an IP address, such as 10.20.0.9`);
}

const KEYS: Readonly<Record<string, Reader<Extension[string]>>> = {
  ...Object.fromEntries(
    EXTENSION_SETTINGS.map((setting) => {
      const read = scalar((written) => parseSetting(setting, written));
      return [setting.name, typeOf(setting.row).isList === true ? oneOrList(read) : read];
    }),
  ),
  [AUTOSCALE]: fields(
    Object.fromEntries(
      Object.entries(AUTOSCALE_KEYS).map(([key, parse]) => [
        key.replace("-", "_"),
        scalar((written) => parse(String(written))),
      ]),
    ),
  ),
  [SHARED_VOLUMES]: oneOrList(text),
  [SINGLE_COPY_VOLUMES]: oneOrList(text),
  [PER_NODE_VOLUMES]: oneOrList(text),
  [SHARED_STORAGE]: oneOrList(text),
  [NETWORK_ADDRESSES]: named(oneOrList(scalar(checkAddress))),
  [SECRET_ENV]: named(text),
  routes,
  scrub,
};

function unknownKey(field: Field): void {
  const key = field.path.at(-1) ?? "";
  // Compose allows extensions in every mapping.
  if (key.startsWith("x-")) {
    noteComposeOnly(field);
    return;
  }
  if (key === "failover") misplacedFailover(field);
  const underscored = key.replaceAll("-", "_");
  const fix = Object.hasOwn(KEYS, underscored)
    ? `did you mean ${underscored}?`
    : `valid keys are ${Object.keys(KEYS).sort().join(", ")}`;
  throw fieldError({ ...field, path: field.path.slice(0, -1) }, `Additional property ${key} is not allowed: ${fix}`);
}

export const xTsswarm: Reader<Extension> = fields(KEYS, unknownKey);
