// Merges a later file over an earlier one, and a service over the one that it extends. Mappings are merged, lists are
// appended and other values are replaced. The tables list each dialect's exceptions by path.

import { isObject } from "../../../../proto/base/json.ts";
import { type Named, ORIGIN, own, sortedBy } from "../location.ts";
import type { Dialect } from "../read-context.ts";
import { dependenciesOf } from "../schema/model.ts";
import { routeKey } from "../schema/routes.ts";
import type { Model, Port, Route, Service, ServiceMount } from "../types.ts";

interface Pair<T = unknown> {
  readonly base: T;
  /** Undefined if the later file does not have the key. */
  readonly over: T | undefined;
}

interface Where {
  /** User-chosen names appear as *: "services.*.ports". */
  readonly path: string;
  readonly dialect: Dialect;
}

type Rule = (pair: Pair<never>, where: Where) => unknown;
type Reference = Pick<ServiceMount, "source" | "target">;

function replaced({ base, over = base }: Pair, { dialect }: Where): unknown {
  return dialect === "stack" && Array.isArray(over) && over.length === 0 ? base : over;
}

/** Sorts the result, like `docker stack`. Unlike there, entries of the same file never replace each other. */
function sorted<T>(order: (item: T) => string | number, key = order): Rule {
  return ({ base, over = [] }: Pair<readonly T[]>) => {
    const taken = new Set(over.map(key));
    return sortedBy([...base.filter((item) => !taken.has(key(item))), ...over], order);
  };
}

/** An entry replaces the one with the same key at its position, as in Compose. */
function inPlace<T>(key: (item: T) => unknown): (pair: Pair<readonly T[]>) => readonly T[] {
  return ({ base, over = [] }) => [...new Map([...base, ...over].map((item) => [key(item), item])).values()];
}

const withoutDuplicates = inPlace((item: unknown) => JSON.stringify(item));

const BOTH: Readonly<Record<string, Rule>> = {
  "services.*.command": replaced,
  "services.*.entrypoint": replaced,
  "services.*.healthcheck.test": replaced,
  "services.*.x-tsswarm.scrub.command": replaced,
  "services.*.tmpfs": inPlace((mount: string) => mount.split(":", 1)[0]),
  "services.*.x-tsswarm.routes": ({ base, over = [] }: Pair<readonly Route[]>) => {
    const taken = new Set(over.map(routeKey));
    return [...base.filter((route) => !taken.has(routeKey(route))), ...over];
  },
  "services.*.logging": ({ base, over }: Pair<NonNullable<Service["logging"]>>, where) => {
    const drivers = new Set([base.driver ?? "", over?.driver ?? "", ""]);
    return drivers.size > 2 ? over : mergePlainly({ base, over }, where);
  },
};

const RULES: Readonly<Record<Dialect, Readonly<Record<string, Rule>>>> = {
  stack: {
    ...BOTH,
    "networks.*": replaced,
    "volumes.*": replaced,
    "secrets.*": replaced,
    "configs.*": replaced,
    "services.*.depends_on": (pair: Pair<Service["depends_on"]>, where) => {
      if (!isObject(pair.base) && !isObject(pair.over)) return mergePlainly(pair, where);
      const [base, over] = [pair.base, pair.over].map((depends_on) => dependenciesOf({ depends_on }));
      return mergePlainly({ base, over }, where);
    },
    "services.*.networks.*.aliases": replaced,
    "services.*.labels.*": replaced,
    "services.*.build.labels.*": replaced,
    "services.*.sysctls.*": replaced,
    "services.*.deploy.labels.*": replaced,
    "services.*.logging.options.*": replaced,
    "services.*.ports": sorted<Port>(
      ({ published = 0 }) => published,
      ({ published = 0, target = 0, protocol = "tcp" }) => `${published === 0 ? `:${target}` : published}/${protocol}`,
    ),
    "services.*.volumes": sorted(({ target = "" }: Reference) => target),
    "services.*.secrets": sorted(({ source = "" }: Reference) => source),
    "services.*.configs": sorted(({ source = "" }: Reference) => source),
  },
  compose: {
    ...BOTH,
    "services.*.environment.*": replaced,
    "services.*.ports": inPlace((port: Port) => [port.host_ip, port.published ?? 0, port.target, port.protocol].join()),
    "services.*.volumes": inPlace(({ target }: Reference) => target),
    "services.*.secrets": inPlace(({ source, target = source }: Reference) => target?.replace("/run/secrets/", "")),
    "services.*.configs": inPlace(({ source, target = source }: Reference) => target?.replace(/^\//, "")),
    "networks.*.ipam.config": inPlace(({ subnet }: { readonly subnet?: string }) => subnet),
    ...Object.fromEntries(["networks", "volumes", "secrets", "configs"].map((kind) => [`${kind}.*.name`, unlessEmpty])),
  },
};

function unlessEmpty({ base, over = "" }: Pair): unknown {
  return over === "" ? base : over;
}

export function mergeModels({ base, over }: { readonly base: Model; readonly over: Model }, dialect: Dialect): Model {
  const { services, networks, volumes, secrets, configs } = over;
  const known = { services, networks, volumes, secrets, configs, "x-tsswarm": over["x-tsswarm"] };
  const taken = dialect === "stack" ? { ...known, [ORIGIN]: over[ORIGIN] } : over;
  return merge({ base, over: taken }, { path: "", dialect }) as Model;
}

export function mergeServices(pair: Pair<Service>): Service {
  return merge(pair, { path: "services.*", dialect: "compose" }) as Service;
}

function merge(pair: Pair, where: Where): unknown {
  if (pair.base === undefined) return pair.over;
  return (own(RULES[where.dialect], where.path) ?? mergePlainly)(pair as Pair<never>, where);
}

function mergePlainly({ base, over }: Pair, where: Where): unknown {
  if (isObject(base) && isObject(over)) return mergeMappings({ base, over }, where);
  if (Array.isArray(base) && Array.isArray(over))
    return where.dialect === "stack" ? base.concat(over) : withoutDuplicates({ base, over });
  return where.dialect === "stack" && over === "" ? (base ?? over) : (over ?? base);
}

function mergeMappings({ base, over = {} }: Pair<Named<unknown>>, { path, dialect }: Where): Named<unknown> {
  const origin = base[ORIGIN] ?? over[ORIGIN];
  const entries = Object.keys({ ...base, ...over }).flatMap((key) => {
    const isTagged = over[ORIGIN]?.keys.get(key)?.at.tag !== undefined;
    const step = origin?.kind === "fields" ? key : "*";
    const pair = { base: isTagged ? undefined : own(base, key), over: own(over, key) };
    const value = merge(pair, { path: path === "" ? step : `${path}.${step}`, dialect });
    return value === undefined ? [] : [[key, value] as const];
  });
  const keys = new Map([...(base[ORIGIN]?.keys ?? []), ...(over[ORIGIN]?.keys ?? [])]);
  return { ...Object.fromEntries(entries), [ORIGIN]: origin && { ...origin, keys } };
}
