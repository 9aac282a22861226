// Prints a project like `docker stack config`: long forms, sorted names, and no empty, zero or false values unless they
// differ from an absent key. If `docker stack` would reject the files, there is no output of its own to match, so
// every key is printed, and $ as $$ so that the output can be read again.

import { Scalar, stringify } from "yaml";
import { isObject } from "../../../proto/base/json.ts";
import type { Project } from "./load.ts";
import { type Named, ORIGIN, mapNamed } from "./location.ts";
import type { ReadContext } from "./read-context.ts";
import { SERVICE_KEYS } from "./schema/service.ts";
import { plainScalar } from "./text/scalar.ts";
import type { Service } from "./types.ts";

const TOP_KEYS = ["version", "name", "services", "networks", "volumes", "secrets", "configs"];

const YAML_OPTIONS = {
  compat: "yaml-1.1",
  lineWidth: 0,
  aliasDuplicateObjects: false,
  blockQuote: "literal",
  doubleQuotedAsJSON: true,
} as const;

/** Path suffixes at which empty values are printed too. */
const ALWAYS = new RegExp(
  `(${[
    "^\\.services",
    "\\.x-.*",
    "\\.(init|replicas|parallelism|max_attempts|stop_grace_period|healthcheck|logging|limits|reservations)",
    "\\.(update_config|rollback_config|restart_policy|discrete_resource_spec)",
    "\\.healthcheck\\.(timeout|interval|retries|start_period|start_interval)",
    "\\.restart_policy\\.(delay|window)",
    "\\.(secrets|configs)\\.mode",
    "\\.volumes\\.(bind|volume|tmpfs)",
  ].join("|")})$`,
);
const WITH_COMPOSE =
  /\.(command|entrypoint|required|content|scale|soft|hard|mem_swappiness|create_host_path|enable_ipv[46])$/;
/** Keys that affect a deploy, but that `docker stack config` omits. */
const ONLY_WITH_COMPOSE = /\.(host_ip|bind\.(create_host_path|recursive|selinux)|volume\.labels|tmpfs\.mode)$/;
const BUILD_ONLY_WITH_COMPOSE = /\.build\.(?!(context|dockerfile|args|labels|cache_from|extra_hosts|network|target)$)/;

export function printProject({ model, reading }: Project): string {
  const services = mapNamed(model.services, (service: Service) =>
    inOrder({ ...service, env_file: service.env_file?.map(({ path }) => path) }, SERVICE_KEYS),
  );
  const document = printable(inOrder({ ...model, services }, TOP_KEYS), "", reading);
  return reading.losses.comments() + stringify(document, YAML_OPTIONS);
}

/** Restores the order of the keys, because merging appends new ones. */
function inOrder(mapping: object, keys: readonly string[]): object {
  return { ...Object.fromEntries(keys.map((key) => [key, undefined])), ...mapping };
}

function printable(value: unknown, path: string, reading: ReadContext): unknown {
  const isCompose = reading.dialect === "compose" || reading.composeOnly.first !== undefined;
  if (typeof value === "string") return asText(isCompose && reading.interpolates ? value.split("$").join("$$") : value);
  if (Array.isArray(value)) return value.map((item) => printable(item, path, reading));
  if (!isObject(value)) return value;
  const kept = new Map<unknown, unknown>();
  if ((value as Named<unknown>)[ORIGIN]?.kind !== "fields") {
    const at = `${path}.*`;
    for (const name of Object.keys(value).sort()) {
      const each = value[name];
      if (each !== undefined) kept.set(asText(name), printable(each, at, reading));
    }
    return kept;
  }
  for (const [key, each] of Object.entries(value)) {
    if (each === undefined) continue;
    const at = `${path}.${key}`;
    if (!isCompose && (ONLY_WITH_COMPOSE.test(at) || BUILD_ONLY_WITH_COMPOSE.test(at))) continue;
    const inner = printable(each, at, reading);
    if (!isEmpty(inner, key) || ALWAYS.test(at) || (isCompose && WITH_COMPOSE.test(at))) kept.set(key, inner);
  }
  return kept;
}

/** Quotes a string that Docker's parser would read as another type, or whose leading whitespace could be lost. */
function asText(text: string): string | Scalar {
  if (text === "" || (plainScalar(text).kind === "string" && !/^\s/.test(text))) return text;
  return Object.assign(new Scalar(text), { type: Scalar.QUOTE_DOUBLE });
}

function isEmpty(value: unknown, key: string): boolean {
  if (value instanceof Map) return value.size === 0;
  if (Array.isArray(value)) return value.length === 0;
  if (key === "memory") return value instanceof Scalar && value.value === "0";
  if (key === "delay" || key === "monitor") return value === "0s";
  return value === "" || value === 0 || value === false || value === null;
}
