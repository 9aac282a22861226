// Who waits for whom: `depends_on` as dependencies of a stack. `docker stack` passes over that key, so its files name services of other
// stacks and go in circles; there such entries are noted and left out. The services of a circle may each need the other, so they start together.

import { type StackDependency, StackDependency_Condition as Condition } from "../../../proto/gen/stacks.ts";
import { own, placeOf, refusal } from "../place.ts";
import { dependenciesOf } from "../schema/model.ts";
import type { Model } from "../types.ts";
import { type Scope, fullName, ignore } from "./scope.ts";

const CONDITIONS = {
  service_started: Condition.STARTED,
  service_healthy: Condition.HEALTHY,
  service_completed_successfully: Condition.COMPLETED,
};
const CHAIN_MAX = 1_000;

/** Keys of the services whose end is waited for. */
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

/** By the services' keys. Throws InvalidArgument for a circle in a file of today's Compose. */
export function dependencies(scope: Scope): ReadonlyMap<string, readonly StackDependency[]> {
  const { services = {} } = scope.model;
  const found = new Map<string, readonly StackDependency[]>();
  /** Of a service in a circle: the earliest one of the chain that it leads back to. */
  const leadsTo = new Map<string, string>();
  /** Where in the chain it is or leads back to; -1: nowhere. */
  const placeIn = (chain: readonly string[], key: string | undefined): number => {
    if (key === undefined) return -1;
    return chain.includes(key) ? chain.indexOf(key) : placeIn(chain, leadsTo.get(key));
  };
  const follow = (key: string, chain: readonly string[]): void => {
    if (found.has(key)) return;
    const service = own(services, key) ?? {};
    const at = placeOf(service, "depends_on");
    if (chain.length > CHAIN_MAX) throw refusal(at, `depends_on leads through more than ${CHAIN_MAX} services`);
    let earliest = chain.length - 1;
    const kept = Object.entries(dependenciesOf(service)).flatMap(([other, entry]) => {
      ignore(scope, entry, { restart: "a service restarts only when it has changed" });
      if (own(services, other) === undefined) {
        if (entry.required !== false)
          scope.notes.add(at, `depends_on ${other} is ignored: the stack has no such service`);
        return [];
      }
      if (chain.includes(other)) {
        const circle = `goes in a circle: ${[...chain.slice(chain.indexOf(other)), other].join(" -> ")}`;
        if (scope.reading.dialect === "compose") throw refusal(at, `depends_on ${circle}`);
        scope.notes.add(at, `depends_on ${circle}; these start together`);
      } else follow(other, [...chain, other]);
      const back = placeIn(chain, other);
      if (back >= 0) {
        earliest = Math.min(earliest, back);
        return [];
      }
      return [{ service: fullName(scope, other), condition: CONDITIONS[entry.condition ?? "service_started"] }];
    });
    if (earliest < chain.length - 1) leadsTo.set(key, chain[earliest] ?? "");
    found.set(key, kept);
  };
  for (const key of Object.keys(services)) follow(key, [key]);
  return found;
}
