// Resolves `extends`, which merges a service over another one from the same or a different file. Only that service is
// read from the other file, and its paths are relative to that file's directory.

import { dirname } from "node:path";
import { mapNamed, locationOf, errorAt } from "../location.ts";
import { type ReadContext, absolutePath } from "../read-context.ts";
import { member } from "../schema/field.ts";
import { service as readService } from "../schema/service.ts";
import type { Model, Service } from "../types.ts";
import { mergeServices } from "./merge.ts";
import type { Sources } from "./sources.ts";

interface ExtendsContext {
  /** The file that defines the service. */
  readonly path: string;
  readonly reading: ReadContext;
  readonly sources: Sources;
}

const CHAIN_MAX = 64;

export function resolveExtends(model: Model, home: ExtendsContext): Model {
  const file = home.sources.nameOf(home.path);
  return { ...model, services: mapNamed(model.services, (each, name) => extended(each, home, [`${name} in ${file}`])) };
}

function extended({ extends: link, ...service }: Service, home: ExtendsContext, chain: readonly string[]): Service {
  if (link === undefined) return service;
  const from = locationOf(link);
  if (link.service === undefined) throw errorAt(from, "extends: service is required");
  const { sources } = home;
  const path = link.file === undefined ? home.path : absolutePath(link.file, home.reading);
  const reading = link.file === undefined ? home.reading : { ...home.reading, directory: dirname(path) };
  const step = `${link.service} in ${sources.nameOf(path)}`;
  if (chain.includes(step)) throw errorAt(from, `extends cycle detected: ${[...chain, step].join(" -> ")}`);
  if (chain.length > CHAIN_MAX) throw errorAt(from, `extends chain is longer than ${CHAIN_MAX} services`);
  for (const root of sources.roots({ path, from }, reading)) {
    const found = member(member(root, "services"), link.service);
    if (found === undefined) continue;
    const base = extended(readService(found), { path, reading, sources }, [...chain, step]);
    return mergeServices({ base, over: service });
  }
  throw errorAt(from, `cannot extend: there is no service ${step}`);
}
