// Warns when nodes run different versions of tsswarm, and lists the managers that hold back features or are excluded.

import { plural, shortList } from "../../../proto/base/text.ts";
import { type WarningText, asWarning, reworded } from "../../../proto/base/warning.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { levelOfVersion, firstReleaseOfLevel, OLDEST_LEVEL } from "../../../proto/model/levels.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";

/** Maximum nodes listed by name. The rest are counted. */
const NAMES_MAX = 5;

/** Returns no warning if all reported versions are equal. `needsLevel` is the format level of the stored state. */
export function mixedVersionWarnings(nodes: readonly NormalizedNode[], needsLevel: number): readonly WarningText[] {
  const known = nodes.filter(({ description }) => description.engineVersion !== "");
  const byVersion = Map.groupBy(known, ({ description }) => description.engineVersion);
  if (byVersion.size < 2) return [];
  const groups = [...byVersion].sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }));
  const parts = groups.map(([version, those]) => `${version} on ${named(those)}`);
  const managers = known.filter(({ role }) => role === NodeRole.MANAGER);
  const levelOf = ({ description }: NormalizedNode): number => levelOfVersion(description.engineVersion);
  const newest = Math.max(...managers.map(levelOf));
  const older = managers.filter((node) => levelOf(node) < newest);
  const out = managers.filter((node) => levelOf(node) < needsLevel);
  const message = asWarning("mixed-versions", `the nodes run different versions of tsswarm: ${parts.join(", ")}`);
  const unsupported = known.filter((node) => levelOf(node) < OLDEST_LEVEL);
  if (unsupported.length > 0)
    return [
      reworded(
        message,
        (text) =>
          `${text}; nodes before ${firstReleaseOfLevel(OLDEST_LEVEL)} cannot connect until they are upgraded: ${named(unsupported)}`,
      ),
    ];
  if (out.length > 0)
    return [
      reworded(
        message,
        (text) =>
          `${text}; the cluster state requires ${firstReleaseOfLevel(needsLevel)}, so older managers cannot participate until they are upgraded: ${named(out)}`,
      ),
    ];
  if (older.length > 0)
    return [
      reworded(
        message,
        (text) =>
          `${text}; the new features of ${firstReleaseOfLevel(newest)} can be used once ${named(older)} ${plural(older.length, "is", "are")} upgraded`,
      ),
    ];
  return [message];
}

function named(nodes: readonly NormalizedNode[]): string {
  const names = nodes.map(nodeName).sort();
  if (names.length <= NAMES_MAX) return names.join(" and ").replace(/ and (?=.* and )/g, ", ");
  return shortList(names, NAMES_MAX);
}
