// Handles the `version` key. No version is rejected. `docker stack` rejects versions other than 3.x and keys newer than
// the file's version, so such a file was written for Compose.

import type { Node } from "../text/tree.ts";
import type { Model } from "../types.ts";
import { type Field, noteComposeOnly } from "./field.ts";
import { text } from "./values.ts";

/** The newest version that `docker stack` supports, and the default. */
export const LATEST_VERSION = "3.13";

/** Keys by the minor version that added them. * is any name or index, and "x-" is any extension. */
const NEW_KEYS: Readonly<Record<number, readonly string[]>> = {
  1: ["secrets", "services.*.secrets"],
  2: [
    "networks.*.attachable",
    "services.*.ports.*.target",
    "services.*.volumes.*.type",
    "services.*.deploy.endpoint_mode",
  ],
  3: ["configs", "services.*.configs", "services.*.deploy.placement.preferences"],
  4: [
    "x-",
    "volumes.*.name",
    "services.*.build.target",
    "services.*.deploy.update_config.order",
    "services.*.healthcheck.start_period",
  ],
  5: [
    "networks.*.name",
    "secrets.*.name",
    "configs.*.name",
    "services.*.deploy.resources.reservations.generic_resources",
  ],
  6: ["services.*.volumes.*.tmpfs"],
  7: ["services.*.x-", "services.*.init", "services.*.deploy.rollback_config"],
  8: ["secrets.*.template_driver", "configs.*.template_driver", "services.*.deploy.placement.max_replicas_per_node"],
  9: ["services.*.deploy.resources.limits.pids"],
  12: ["services.*.healthcheck.start_interval"],
  13: ["services.*.oom_score_adj", "services.*.networks.*.driver_opts"],
};

export function version(field: Field): string {
  const written = text(field);
  if (written === "" || written === "3") return LATEST_VERSION;
  if (!/^3\.(\d|1[0-3])$/.test(written)) noteComposeOnly(field);
  return written;
}

/** Notes the first key that is newer than the file's version. */
export function checkVersionKeys(field: Field, model: Model): void {
  const minor = Number((model.version ?? LATEST_VERSION).slice("3.".length));
  const newer = Object.entries(NEW_KEYS).flatMap(([since, paths]) => (Number(since) > minor ? paths : []));
  for (const path of newer) noteAt(field, path.split("."));
}

function noteAt(field: Field, [step, ...rest]: readonly string[]): void {
  if (step === undefined) noteComposeOnly(field);
  const { node, path, reading } = field;
  if (step === undefined || reading.composeOnly.first !== undefined) return;
  const children: Iterable<readonly [string | number, Node]> =
    node.kind === "list" ? node.items.entries() : node.kind === "mapping" ? node.entries : [];
  // x-pre-deploy and x-tsswarm are no sign of Compose.
  const fits = (key: string): boolean =>
    step === "x-" ? /^x-(?!(pre-deploy|tsswarm)$)/.test(key) : step === "*" || key === step;
  for (const [key, child] of children)
    if (fits(String(key))) noteAt({ node: child, path: [...path, String(key)], reading }, rest);
}
