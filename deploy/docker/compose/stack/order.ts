// Converts `depends_on` to the dependencies of a stack. `docker stack` ignores that key, so its files may name services
// of other stacks or contain cycles. In that dialect such entries are dropped with a warning. The services of a cycle
// may need each other, so they start together.

import { isObject } from "../../../../proto/base/json.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { type StackDependency, StackDependency_Condition as Condition } from "../../../../proto/gen/stacks.ts";
import { own, locationOf, errorAt } from "../location.ts";
import { dependenciesOf } from "../schema/model.ts";
import type { Model } from "../types.ts";
import { type StackScope, fullName, warnIgnored } from "./scope.ts";

const CONDITIONS = {
  service_started: Condition.STARTED,
  service_healthy: Condition.HEALTHY,
  service_completed_successfully: Condition.COMPLETED,
};
const CHAIN_MAX = 1_000;

/** The keys of the services that must complete before others start. */
export function awaitedServices({ services = {} }: Model): ReadonlySet<string> {
  return new Set(
    Object.entries(services).flatMap(([key, service]) => [
      ...(service["x-pre-deploy"] === true ? [key] : []),
      ...Object.entries(dependenciesOf(service)).flatMap(([other, { condition }]) =>
        condition === "service_completed_successfully" ? [other] : [],
      ),
    ]),
  );
}

/** The dependencies by service key. Throws InvalidArgument for a cycle in the mapping form, which only Compose has. */
export function dependencies(scope: StackScope): ReadonlyMap<string, readonly StackDependency[]> {
  const { services = {} } = scope.model;
  const found = new Map<string, readonly StackDependency[]>();
  /** For a service in a cycle, the earliest service of the chain that it depends on. */
  const leadsTo = new Map<string, string>();
  /** The index in the chain of the service, or of the one that its cycle returns to. -1 if there is none. */
  const placeIn = (chain: readonly string[], key: string | undefined): number => {
    if (key === undefined) return -1;
    return chain.includes(key) ? chain.indexOf(key) : placeIn(chain, leadsTo.get(key));
  };
  const follow = (key: string, chain: readonly string[]): void => {
    if (found.has(key)) return;
    const service = own(services, key) ?? {};
    const at = locationOf(service, "depends_on");
    if (chain.length > CHAIN_MAX) throw errorAt(at, `depends_on chain is longer than ${CHAIN_MAX} services`);
    let earliest = chain.length - 1;
    const kept = Object.entries(dependenciesOf(service)).flatMap(([other, entry]) => {
      if (!scope.reading.isUp) warnIgnored(scope, entry, { restart: "a service restarts only when it has changed" });
      if (own(services, other) === undefined) {
        if (entry.required !== false && !scope.reading.isUp)
          scope.notes.add(
            at,
            asWarning("dependency-ignored", `depends_on ${other} is ignored: the stack has no such service`),
          );
        return [];
      }
      if (chain.includes(other)) {
        const circle = `cycle detected: ${[...chain.slice(chain.indexOf(other)), other].join(" -> ")}`;
        if (isObject(service.depends_on)) throw errorAt(at, `depends_on ${circle}`);
        scope.notes.add(at, asWarning("dependency-ignored", `depends_on ${circle}; these services start together`));
      } else follow(other, [...chain, other]);
      const back = placeIn(chain, other);
      if (back >= 0) {
        earliest = Math.min(earliest, back);
        return [];
      }
      const restart = scope.reading.isUp && entry.restart === true ? { restart: true } : {};
      return [
        { service: fullName(scope, other), condition: CONDITIONS[entry.condition ?? "service_started"], ...restart },
      ];
    });
    if (earliest < chain.length - 1) leadsTo.set(key, chain[earliest] ?? "");
    found.set(key, kept);
  };
  for (const key of Object.keys(services)) follow(key, [key]);
  return found;
}
