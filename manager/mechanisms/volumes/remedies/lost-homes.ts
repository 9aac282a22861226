// The warnings about homes whose node is down, has left or was removed, or whose directory is missing.

import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { volumesText } from "../../../../proto/model/volume/move.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isHome } from "../copies.ts";
import { waitsForVolumes } from "../obstacle.ts";
import { servicesOn } from "../replicas/desired.ts";
import { adviceFor, whyLost } from "./remedies.ts";

const SHOWN_MAX = 20;

/** Returns one warning for each of the first few lost homes among the copies, and one that names the others. */
export function lostHomes(
  tx: ReadTx,
  copies: readonly NormalizedVolumeCopy[],
  shownMax: number = SHOWN_MAX,
): readonly WarningText[] {
  const homes = copies
    .filter((copy) => isHome(copy) && whyLost(tx, copy) !== undefined)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const warnings = homes.slice(0, shownMax).flatMap((home) => {
    const startsEmpty = servicesOn(tx, home).some((service) => !waitsForVolumes(tx, service));
    const effect = startsEmpty ? "will start without its data" : "cannot reach its data";
    return asWarning(
      "home-lost",
      `${home.homeOf.join(", ")} ${effect}, because ${whyLost(tx, home)}: ${adviceFor(tx, home, { startsEmpty })}`,
    );
  });
  const others = homes.slice(shownMax).map(({ name }) => name);
  const rest = asWarning(
    "home-lost",
    `${volumesText(others)} cannot be reached either: see "tsswarm volume ls --cluster"`,
  );
  return others.length === 0 ? warnings : [...warnings, rest];
}
