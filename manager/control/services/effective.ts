// Completes a requested service spec from the stored one. Create, update, plan and stack deploy all use it.

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { withKeptSettings } from "../../../proto/model/service/kept-settings.ts";
import type { Store } from "../../store/store.ts";
import type { ReadTx } from "../../store/tx.ts";
import { checkedBackups } from "../backups/schedule.ts";
import { withEffectiveMounts } from "./mounts.ts";

/** Keeps the settings that the client left out. Throws for a backup schedule that cannot work. */
export function effectiveSpec(
  view: ReadTx,
  requested: NormalizedServiceSpec,
  stored: { readonly before: NormalizedServiceSpec | undefined; readonly store: Pick<Store, "supports"> },
): NormalizedServiceSpec {
  const { before } = stored;
  return checkedBackups(view, withEffectiveMounts(withKeptSettings(requested, before), stored), before);
}
