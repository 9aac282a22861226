// Finds where the rules of `docker stack` and those of Compose give the same files different meanings. Files with a
// setting that `docker stack` rejects have never had its meaning, so their author may expect Compose's. `stack deploy`
// therefore accepts them only if the two agree (decision 0040).

import { isObject } from "../../../../proto/base/json.ts";
import { type Named, locationOf, mapNamed, own } from "../location.ts";
import { type ReadContext, type Setting } from "../read-context.ts";
import { BUILD_KEYS, contextPath } from "../schema/build.ts";
import type { Model, Service } from "../types.ts";

/** Other lists are compared as sets, because merging sorts them under one set of rules only. */
const ORDERED = /\.(command|entrypoint|healthcheck\.test)$/;

/** Returns the first setting that differs. Resources that no service uses are skipped, as Compose drops them. */
export function firstDifference(
  { compose, stack }: { readonly stack: Model; readonly compose: Model },
  reading: ReadContext,
): Setting | undefined {
  for (const [key, service] of Object.entries(stack.services ?? {})) {
    const found = ignoredByStack(service, `services.${key}`);
    if (found !== undefined) return found;
  }
  const comparable = (model: Model): Named<unknown> => ({
    services: mapNamed(model.services, (service) => comparableService(service, reading)),
    ...Object.fromEntries(
      (["networks", "volumes", "secrets", "configs"] as const).map((kind) => [
        kind,
        mapNamed<Named<unknown>, unknown>(model[kind], (each, key) =>
          own<unknown>(compose[kind], key) === undefined ? undefined : withoutExtensions(each),
        ),
      ]),
    ),
  });
  return differenceIn([comparable(stack), comparable(compose)], []);
}

/** Both rules read these alike, but only Compose's apply them. */
function ignoredByStack(service: Service, path: string): Setting | undefined {
  const setting = (key: string): Setting => ({ path: `${path}.${key}`, at: locationOf(service, key) });
  if (service.network_mode === "host") return setting("network_mode");
  if (service.entrypoint?.length === 0) return setting("entrypoint");
  for (const [key, attachment] of Object.entries(service.networks ?? {}))
    if (attachment !== null && (attachment.ipv4_address ?? "") !== "")
      return { path: `${path}.networks.${key}.ipv4_address`, at: locationOf(attachment, "ipv4_address") };
  return undefined;
}

/** Evens out the forms and defaults that only one reader writes out. */
function comparableService(service: Service, reading: ReadContext): Named<unknown> {
  const { build, ports, volumes } = service;
  const resolved = (path: string): string => contextPath(path, { ...reading, dialect: "compose" });
  return {
    ...withoutExtensions(service),
    depends_on: undefined,
    env_file: undefined,
    build: build && {
      ...mapNamed<unknown, unknown>(build, (value, key) => (BUILD_KEYS.includes(key) ? value : undefined)),
      context: resolved(build.context ?? "."),
      additional_contexts: mapNamed(build.additional_contexts, resolved),
    },
    ports: ports?.map((port) => ({ mode: "ingress", ...port, protocol: port.protocol ?? "tcp" })),
    // Without `create_host_path`, a node that lacks the source rejects the task, so no other data is mounted.
    volumes: volumes?.map((mount) => ({
      ...mount,
      bind: { ...mount.bind, create_host_path: undefined, selinux: undefined },
    })),
  };
}

function withoutExtensions(mapping: Named<unknown>): Named<unknown> {
  return mapNamed(mapping, (value, key) => (/^x-(?!(tsswarm|pre-deploy|cluster-spec)$)/.test(key) ? undefined : value));
}

function differenceIn(pair: readonly [Named<unknown>, Named<unknown>], above: readonly string[]): Setting | undefined {
  const [stack, compose] = pair;
  for (const key of Object.keys({ ...stack, ...compose })) {
    const path = [...above, key].join(".");
    const [a, b] = [own(stack, key), own(compose, key)];
    const isMapping = isObject(a) && isObject(b);
    const inner = isMapping ? differenceIn([a, b], [...above, key]) : undefined;
    if (inner !== undefined || (!isMapping && canonical(a, path) !== canonical(b, path)))
      return { path: inner?.path ?? path, at: inner?.at ?? locationOf(compose, key) ?? locationOf(stack, key) };
  }
  return undefined;
}

/** An empty mapping equals an absent one. */
function canonical(value: unknown, path: string): string | undefined {
  if (Array.isArray(value)) {
    const items = value.map((item) => canonical(item, path));
    return `[${(ORDERED.test(path) ? items : [...new Set(items)].sort()).join()}]`;
  }
  if (!isObject(value)) return JSON.stringify(value);
  const entries = Object.keys(value)
    .sort()
    .flatMap((key) => {
      const inner = canonical(value[key], `${path}.${key}`);
      return inner === undefined ? [] : `${JSON.stringify(key)}:${inner}`;
    });
  return entries.length === 0 ? undefined : `{${entries.join()}}`;
}
