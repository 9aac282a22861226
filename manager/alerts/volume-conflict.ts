// The alert for copies of a volume that may have changes that its home lacks.

import type { Finding } from "../../proto/model/monitoring/conditions.ts";
import type { ReadTx } from "../store/tx.ts";
import { isHome } from "../volumes/copies.ts";
import { conflictText, conflictsOf } from "../volumes/epochs/conflicts.ts";
import { choices } from "../volumes/remedies/options.ts";
import { adviceText } from "../volumes/remedies/remedies.ts";

export function volumeConflict(view: ReadTx, name: string): Finding {
  const home = view.volumes.byName(name).find(isHome);
  const text = home && conflictText(view, home);
  if (home === undefined || text === undefined) return "well";
  const advice = adviceText(choices(view, [home, ...conflictsOf(view, name)]));
  return { objectName: name, reason: `${text}: compare them, then ${advice}` };
}
