// Records the settings that a stack is deployed with, which a later `up` repeats.

import { equalValues } from "../../../../proto/base/equal.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { StackSettings } from "../../../../proto/gen/stack-projects.ts";
import { StoredSource } from "../../../../proto/gen/stack-versions.ts";
import type { NormalizedServiceSpec as Spec } from "../../../../proto/model/objects.ts";
import { currentOf } from "../../../../proto/model/service/releases.ts";
import { heldPrivileges, settingsOfSource } from "../../../../proto/model/service/stack-settings.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { liveRevisions, releasesOf } from "../releases/history.ts";
import { putProject, settingsOf } from "./record.ts";

const SETTINGS_BYTES_MAX = 16_384;

/** `id` is the deployment's. */
type Change = Readonly<Record<"id" | "stack", string>>;

export function checkSettings(settings: StackSettings | undefined): void {
  if (settings !== undefined && isTooLarge(settings))
    throw invalid(`the names of a stack's files and profiles may take at most ${SETTINGS_BYTES_MAX} bytes`);
}

/** They take effect when the deployment completes. Call it in the transaction in which that begins to count. */
export function proposeSettings(
  tx: WriteTx,
  {
    id,
    settings,
    specs,
    stack,
  }: Change & { readonly settings: StackSettings | undefined; readonly specs: readonly Spec[] },
): void {
  if (settings === undefined) return;
  // A deployer must not be able to record a privilege that an admin's `up` would then allow.
  const nextSettings = StackSettings.create({ ...settings, privileges: heldPrivileges(specs) });
  if (!equalValues(nextSettings, settingsOf(tx, stack)))
    putProject(tx, { id: `${id}-project`, stack, nextDeploymentId: id, nextSettings });
}

/** Call it before a removal, which deletes the stored files that are all that some stacks have of their settings. */
export function preserveSettings(tx: WriteTx, { id, stack }: Change): void {
  const bytes = currentOf(releasesOf(tx, stack))?.source;
  if (settingsOf(tx, stack) !== undefined || bytes === undefined || bytes.length === 0) return;
  let source: StoredSource;
  try {
    source = StoredSource.decode(bytes);
  } catch {
    // Clients may store any bytes, which must not keep the stack from being removed.
    return;
  }
  const specs = liveRevisions(tx, stack).map(({ spec }) => spec);
  const settings = settingsOfSource(source, specs);
  if (!isTooLarge(settings)) putProject(tx, { id: `${id}-project`, stack, settings });
}

function isTooLarge(settings: StackSettings): boolean {
  return StackSettings.encode({ ...settings, privileges: [] }).finish().length > SETTINGS_BYTES_MAX;
}
