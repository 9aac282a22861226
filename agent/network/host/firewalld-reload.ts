// Reloads firewalld and restores the runtime settings that a reload discards. They may be all that keeps SSH open, and
// they hold the bans of programs such as fail2ban.

import {
  FIREWALLD_NAME,
  type Firewalld,
  type FirewalldArgument,
  type FirewalldSettings as Settings,
  firewalldList as listOf,
} from "../../../native/index.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";

/** Less than the time that systemd gives the daemon to stop. */
const RESTORE_MS = 80_000;
const UNBOUND: Settings = { interfaces: { type: "as", data: [] }, sources: { type: "as", data: [] } };

type Call = readonly [method: string, ...args: FirewalldArgument[]];

/** `zones` are the active zones. Once the reload has begun, the caller's signal no longer interrupts this. */
export async function reloadFirewalld(
  interruptible: Firewalld,
  zones: ReadonlyMap<string, Settings>,
  logger: Logger,
): Promise<void> {
  const before = await otherSettings(interruptible);
  const firewalld = interruptible.withSignal(AbortSignal.timeout(RESTORE_MS));
  const restore = (...call: Call): Promise<unknown> =>
    firewalld.call(...call).catch((error: unknown) => {
      logger.warn("failed to restore a runtime setting of firewalld", { method: call[0], error: errorText(error) });
    });
  try {
    await firewalld.call("reload");
    // Remove what the reload added first, because an interface or source can be in only one zone.
    for (const [zone, now] of await firewalld.activeZones([...zones.keys()]))
      if (zone !== FIREWALLD_NAME)
        await restore("zone.setZoneSettings2", zone, commonItems(now, zones.get(zone) ?? { ...now, ...UNBOUND }));
  } finally {
    for (const [zone, settings] of zones) await restore("zone.setZoneSettings2", zone, changeable(settings));
    const kept = new Set((await otherSettings(firewalld)).map((call) => JSON.stringify(call)));
    for (const call of before) if (!kept.has(JSON.stringify(call))) await restore(...call);
  }
}

/** Returns the calls that recreate the current address sets, policies and direct rules. */
async function otherSettings(firewalld: Firewalld): Promise<readonly Call[]> {
  const calls: Call[] = [];
  for (const name of await firewalld.call<string[]>("ipset.getIPSets"))
    calls.push(["ipset.setEntries", name, await firewalld.call<string[]>("ipset.getEntries", name)]);
  for (const name of await firewalld.call<string[]>("policy.getPolicies"))
    calls.push(["policy.setPolicySettings", name, changeable(await firewalld.call("policy.getPolicySettings", name))]);
  for (const kind of ["Chain", "Rule", "Passthrough"])
    for (const args of await firewalld.call<FirewalldArgument[][]>(`direct.getAll${kind}s`))
      calls.push([`direct.add${kind}`, ...args]);
  return calls;
}

function changeable(settings: Settings): Settings {
  return Object.fromEntries(Object.entries(settings).filter(([, { type }]) => type === "b" || type.startsWith("a")));
}

/** Returns the lists of `settings`, with only the items that `other` also has. */
function commonItems(settings: Settings, other: Settings): Settings {
  const lists = Object.entries(settings).filter(([, { type }]) => type.startsWith("a"));
  return Object.fromEntries(
    lists.map(([key, { type }]) => {
      const kept = new Set(listOf(other, key).map((item) => JSON.stringify(item)));
      return [key, { type, data: listOf(settings, key).filter((item) => kept.has(JSON.stringify(item))) }];
    }),
  );
}
