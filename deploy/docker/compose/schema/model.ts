// Reads the top level of a Compose file into the model. Includes and merging are handled in project/.

import { isObject } from "../../../../proto/base/json.ts";
import { type Named, errorAt } from "../location.ts";
import type { Dependency, Model, Service } from "../types.ts";
import { type Field, composeOnly, extension, fields, list, named, objects, orNull, upOnly } from "./field.ts";
import { config, network, secret, volume } from "./resources.ts";
import { shortFor } from "./service-forms.ts";
import { service } from "./service.ts";
import { anything, flag, text, textOrTexts } from "./values.ts";
import { checkVersionKeys, version } from "./version.ts";
import { failover, misplacedFailover } from "./failover.ts";

const include = shortFor("path", fields({ path: textOrTexts, env_file: textOrTexts, project_directory: text }));

const top = fields(
  {
    version,
    name: composeOnly(text),
    include: upOnly(list(include)),
    services: objects(service),
    networks: named(network),
    volumes: objects(volume),
    secrets: objects(secret),
    configs: objects(config),
    models: composeOnly(anything),
    failover: misplacedFailover,
    "x-tsswarm": orNull(fields({ protected: flag, failover })),
  },
  extension(anything),
);

export function readModel(field: Field): Model {
  if (field.node.kind !== "mapping") throw errorAt(field.node.at, "top-level object must be a mapping");
  const model = top(field);
  checkVersionKeys(field, model);
  return model;
}

/** Normalizes `depends_on` of either dialect to a mapping. */
export function dependenciesOf({ depends_on: written = [] }: Service): Named<Dependency> {
  return isObject(written) ? written : Object.fromEntries(written.map((name) => [name, {}]));
}

/** The keys of the networks that a service is attached to. */
export function networksOf({ networks = {} }: Service): readonly string[] {
  const keys = Object.keys(networks);
  return keys.length === 0 ? ["default"] : keys;
}
