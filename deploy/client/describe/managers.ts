// Describes the state of automatic manager replacement.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { printDuration } from "../../../proto/base/units.ts";
import { ManagerReplacement_State as State } from "../../../proto/gen/managers.ts";
import type { Cluster } from "../../../proto/gen/objects.ts";
import { replaceAfterMsOf, replacementText, vacancyText } from "../../../proto/model/manager-policy.ts";

export interface ManagersDescription {
  readonly state: "ok" | "waiting" | "replacing" | "blocked";
  readonly text: string;
}

/** Returns undefined if `--managers` is off. */
export function describeManagers({ managers, spec }: Cluster, now: UnixMs): ManagersDescription | undefined {
  if (spec?.managers === undefined) return undefined;
  const { replacement, vacancy } = managers ?? {};
  if (replacement?.state === State.RUNNING) return { state: "replacing", text: replacementText(replacement) };
  if (vacancy === undefined) {
    const last = replacement === undefined ? "" : `; last change: ${replacementText(replacement)}`;
    return { state: "ok", text: `keeping ${spec.managers.count} managers${last}` };
  }
  if (vacancy.problem !== "") return { state: "blocked", text: vacancyText(vacancy) };
  if (vacancy.locked) return { state: "waiting", text: `manager ${vacancy.nodeName} is locked` };
  const seconds = Math.max(0, Math.ceil((vacancy.sinceAtMs + replaceAfterMsOf(spec.managers) - now) / 1_000));
  return { state: "waiting", text: `${vacancyText(vacancy)}; a promotion is due in ${printDuration(seconds * 1_000)}` };
}
