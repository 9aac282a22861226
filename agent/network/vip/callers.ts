// Makes a task's connections appear to come from the virtual IP that its service's name resolves to, as allow-lists
// expect. The receiver's namespace translates the source, so its connection tracking returns each reply to the right
// replica, and packets on the network keep the tasks' own addresses. Pure.

import { expressions, nftables, nftablesSets } from "../../../native/index.ts";
import { familyOf, ipBytes } from "../../../proto/base/ip.ts";
import type { AddressTarget, CallerGroup } from "../direct/address-directory.ts";
import {
  type Message,
  PRIORITY,
  R,
  SOURCE,
  type TableName,
  type TableRule,
  lengthOf,
  loadAddress,
  nat,
  ofFamily,
} from "../rule-helpers.ts";

/** Virtual IPs by task address. */
export type Callers = ReadonlyMap<string, string>;

export interface Receiver {
  /** The callers on its networks, except its own service. */
  readonly groups: readonly CallerGroup[];
  /** The addresses that it has resolved or sent to. */
  readonly known: ReadonlyMap<string, AddressTarget>;
  readonly meaningOf: (address: string) => AddressTarget | undefined;
}

const FAMILIES = ["v4", "v6"] as const;
export const CALLER_MAPS = { v4: "callers4", v6: "callers6" } as const;
const CHAIN = "callers";

/**
 * A receiver may have to tell several replicas apart, as a coordinator does its workers. So they share the virtual IP
 * only for a receiver that has resolved their name. early-callers.ts covers the connections before that.
 */
export function wantedCallers({ groups, known, meaningOf }: Receiver, written: Callers): Callers {
  // Deleting an element blocks the network thread, and a slot's next task often gets the same address.
  const removed = [...written].filter(([address]) => meaningOf(address)?.kind === "gone");
  const shown = groups.filter(({ isSingle, virtual }) => isSingle || known.has(virtual));
  return new Map([...removed, ...shown.flatMap(({ tasks, virtual }) => tasks.map((task) => [task, virtual] as const))]);
}

/** Creates the empty maps, and the chain for `callerRules`. */
export function callerFrameMessages(table: TableName): readonly Message[] {
  const { IPV4, IPV6 } = nftablesSets.TYPE;
  return [
    ...FAMILIES.map((family) => {
      const address = { type: family === "v4" ? IPV4 : IPV6, length: lengthOf(family) };
      return nftablesSets.addMap({ ...table, set: CALLER_MAPS[family] }, { key: address, data: address });
    }),
    nftables.addBaseChain(
      { ...table, chain: CHAIN },
      { type: "nat", hook: nftables.HOOK.INPUT, priority: PRIORITY.SRCNAT },
    ),
  ];
}

export function callerRules(): readonly TableRule[] {
  return FAMILIES.map((family) => ({
    chain: CHAIN,
    comment: `from a service's virtual IP, ${family}`,
    expressions: [
      ...ofFamily(family),
      loadAddress(family, SOURCE),
      expressions.lookup({ name: CALLER_MAPS[family], from: R.A, to: R.A }),
      nat("source", family),
    ],
  }));
}

export function callerChangeMessages(
  table: TableName,
  { before, after }: { readonly before: Callers; readonly after: Callers },
): readonly Message[] {
  return FAMILIES.flatMap((family) => {
    const map = { ...table, set: CALLER_MAPS[family] };
    const onlyIn = (callers: Callers, other: Callers): readonly nftablesSets.MapElement[] =>
      [...callers]
        .filter(([task, virtual]) => other.get(task) !== virtual && familyOf(task) === family)
        .map(([task, virtual]) => ({ key: ipBytes(task), data: ipBytes(virtual) }));
    const stale = onlyIn(before, after).map(({ key }) => key);
    return [...nftablesSets.deleteKeys(map, stale), ...nftablesSets.addElements(map, onlyIn(after, before))];
  });
}
