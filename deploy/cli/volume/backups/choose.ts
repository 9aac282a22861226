// Asks which series of backups a restore should use.

import { invalid } from "../../../../proto/base/errors.ts";
import type { BackupChoices, RestoreVolumeRequest } from "../../../../proto/gen/backup-control.ts";
import { describeBackup } from "../../../../proto/model/volume/backup-health.ts";
import { type Context, print } from "../../context.ts";
import { promptLine } from "../../registry/prompt.ts";

type Selection = Partial<Pick<RestoreVolumeRequest, "backupRef" | "canChoose" | "destination">>;

/** Repeats the call with the user's answer if it returns choices. Without a terminal, the leader rejects it instead. */
export async function withChosenBackup<T extends { readonly choices?: BackupChoices | undefined }>(
  context: Context,
  call: (selection: Selection) => Promise<T>,
): Promise<T> {
  const response = await call({ canChoose: context.stdin.isTTY === true && context.stdout.isTTY === true });
  if (response.choices === undefined) return response;
  const { backups } = response.choices;
  print(context, "The volume has several series of backups, which hold different data. The newest of each:");
  for (const [index, backup] of backups.entries()) print(context, `  ${index + 1}. ${describeBackup(backup)}`);
  const answer = await promptLine(context, `Which one do you want to restore? [1-${backups.length}] `, {
    isHidden: false,
  });
  const chosen = backups.find((_backup, index) => answer.trim() === String(index + 1));
  if (chosen === undefined) throw invalid("no backup was chosen, and nothing was restored");
  return call({ backupRef: chosen.id, destination: chosen.destination });
}
