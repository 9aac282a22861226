// Limits what can be stored to the format level of the oldest manager. An unreachable manager counts with the version
// that it last reported, to this manager or in the store, and one that never reported counts as the first release. A
// level that the state already needs is always allowed, since older managers are locked out (level-guard.ts). While an
// upgrade can still be rolled back, the level stays at that of the oldest node from before the upgrade.

import { plural } from "../../../proto/base/text.ts";
import type { Feature } from "../../../proto/model/feature-finder.ts";
import { type ReleaseInfo, levelOfVersion, firstReleaseOfLevel } from "../../../proto/model/levels.ts";
import { revertibleUpgrade } from "../../../proto/model/maintenance/state.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { GroupLog, MemberView } from "../../persistence/replication/group-log.ts";
import type { LevelGate } from "../../persistence/store/level-gate.ts";
import type { Store } from "../../persistence/store/store.ts";

export class FormatLevelGate implements LevelGate {
  readonly #log: GroupLog;
  readonly #store: Store;

  constructor(parts: { readonly log: GroupLog; readonly store: Store }) {
    this.#log = parts.log;
    this.#store = parts.store;
  }

  rejection({ level, what }: Feature): string | undefined {
    const upgrade = revertibleUpgrade(this.#store.view());
    if (upgrade !== undefined && level > upgrade.heldLevel)
      return `${what} would prevent a rollback of the upgrade to ${upgrade.version}: run "tsswarm system upgrade --finish" first`;
    const older = this.#log
      .members()
      .map((member) => ({ member, program: this.#programOf(member) }))
      .filter(({ program }) => program.level < level);
    if (older.length === 0) return undefined;
    const names = older.map(
      ({ member, program }) => `${this.#nameOf(member)} runs ${program.version || "an older version"}`,
    );
    const them = plural(older.length, "it", "them");
    return `${what} needs every manager at tsswarm ${firstReleaseOfLevel(level)} or later; ${names.join(", ")}: upgrade ${them} first`;
  }

  #programOf({ nodeId, program, reachable }: MemberView): ReleaseInfo {
    const version = this.#store.view().nodes.get(nodeId)?.description.engineVersion ?? "";
    const stored: ReleaseInfo = { level: levelOfVersion(version), version };
    if (program === undefined) return stored;
    return reachable || program.level <= stored.level ? program : stored;
  }

  #nameOf({ addr, nodeId }: MemberView): string {
    const node = this.#store.view().nodes.get(nodeId);
    return node === undefined ? addr : nodeName(node);
  }
}
