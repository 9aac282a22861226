// Describes a deploy for the list of releases: its command, its message and the commit that it comes from.

import { dirname, resolve } from "node:path";
import type { ReleaseNote } from "../../../../proto/gen/stacks.ts";
import { MESSAGE_LENGTH_MAX } from "../../../../proto/model/service/releases.ts";
import { runGit } from "../../git.ts";
import type { OperationClient } from "../../operation.ts";
import type { PromotionOptions } from "../promotion/apply.ts";
import type { StackSource } from "../stack/load.ts";

type Request = StackSource &
  PromotionOptions & { readonly action?: string | undefined; readonly message?: string | undefined };

/** Call it before the build, because the user may go on editing during that. */
export async function releaseNoteOf(
  { signal }: Pick<OperationClient, "signal">,
  request: Request,
): Promise<ReleaseNote> {
  const { action = request.up === true ? "up" : "stack deploy", files: [file] = [] } = request;
  // CI jobs pass whole commit messages, which must not fail a deploy.
  const message = (request.message ?? "").trim().split("\n", 1)[0]?.slice(0, MESSAGE_LENGTH_MAX).toWellFormed() ?? "";
  const { imagesFrom } = request;
  const note = { action, message, commit: imagesFrom?.commit ?? "", isDirty: imagesFrom?.isDirty ?? false };
  // A piped file may come from anywhere.
  if (file === undefined || file === "-" || imagesFrom !== undefined) return note;
  const directory = request.localProject?.directory ?? dirname(resolve(file));
  const status = await runGit(["status", "--porcelain=v2", "--branch", "--no-ahead-behind", "--", "."], {
    directory,
    signal,
  });
  if (status.kind !== "answered") return note;
  const commit = /^# branch\.oid ([0-9a-f]+)$/m.exec(status.stdout)?.[1] ?? "";
  return { ...note, commit, isDirty: commit !== "" && /^[^#\n]/m.test(status.stdout) };
}
