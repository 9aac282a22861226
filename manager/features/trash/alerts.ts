// The alert for a node whose trash holds space on a nearly full disk, or has purged volumes early for that reason.

import { sum } from "../../../proto/base/arrays.ts";
import type { UnixMs } from "../../../proto/base/clock.ts";
import { count, shortList } from "../../../proto/base/text.ts";
import { printDecimalBytes } from "../../../proto/base/units.ts";
import type { Finding } from "../../../proto/model/monitoring/conditions.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import { isVolumeItem } from "../../mechanisms/trash/items.ts";
import { expendableOn } from "../../mechanisms/trash/pressure.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** How long an early purge is reported. */
const PURGE_SHOWN_MS = 86_400_000;
const NAMES_MAX = 5;

export const alerts: readonly AlertCheck[] = [
  {
    event: "trash",
    objectType: "node",
    find: trashUnderPressure,
    everyMs: 3_600_000,
    affectedBy: ({ kind, object }) =>
      kind === "trashItem" && isVolumeItem(object) ? [object.content.value.nodeId] : [],
  },
];

function trashUnderPressure(view: ReadTx, id: string, now: UnixMs): Finding {
  const node = view.nodes.get(id);
  if (node === undefined) return "well";
  const { purged = "", purgedAtMs = 0, sinceMs = 0 } = node.trashPressure ?? {};
  const isRecent = purgedAtMs > 0 && now < purgedAtMs + PURGE_SHOWN_MS;
  const reasons = [
    ...(isRecent ? [`it has purged ${purged} early, to keep its disk from filling`] : []),
    ...(node.description.diskNearlyFull || sinceMs > 0 ? outlookOf(view, id) : []),
  ];
  if (reasons.length === 0) return "well";
  return { objectName: nodeName(node), reason: reasons.join("; "), occurrence: isRecent ? String(purgedAtMs) : "" };
}

function outlookOf(view: ReadTx, id: string): readonly string[] {
  const items = view.trashItems
    .byNode(id)
    .filter(isVolumeItem)
    .filter(({ isPurging }) => !isPurging);
  if (items.length === 0) return [];
  const size = printDecimalBytes(sum(items.map(({ content }) => content.value.sizeBytes ?? 0)));
  const names = expendableOn(view, id).map(({ name }) => name);
  const why = view.nodes.get(id)?.usedByDeployer === true ? " from a disk that deployers have used" : "";
  const outlook =
    names.length === 0
      ? `none may go early${why}, so services will run out of space`
      : `${shortList(names, NAMES_MAX)} will go early if the disk fills further`;
  return [
    `its trash holds ${count(items.length, "volume")} (${size}), and ${outlook}: free space, or run "tsswarm trash purge"`,
  ];
}
