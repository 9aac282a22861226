// `tsswarm swarm unlock` and `unlock-key`, and what `--autolock` prints. The texts are Docker's.

import type { Command } from "commander";
import { preconditionError } from "../../../proto/base/errors.ts";
import { decodeText } from "../../../proto/base/text-file.ts";
import { asWarning, labeled } from "../../../proto/base/warning.ts";
import type { GetUnlockKeyResponse } from "../../../proto/gen/autolock.ts";
import { InfoResponse_LocalNodeState } from "../../../proto/gen/local.ts";
import { retry } from "../../client/follow.ts";
import { pendingWarning, untilRewrapped } from "../../client/operations/swarm/autolock.ts";
import { changeCluster } from "../../client/operations/swarm/change.ts";
import { type Context, print, warn } from "../context.ts";
import { keepOutOfCoreFiles } from "../core-files.ts";
import { promptLine } from "../registry/prompt.ts";
import { readContent } from "../secrets/content.ts";

export function addAutolockCommands(command: Command, context: Context): void {
  command
    .command("unlock")
    .description("Unlock this manager, with a key from the terminal or STDIN")
    .action(() => unlock(context));
  command
    .command("unlock-key")
    .description("Manage the unlock key")
    .option("-q, --quiet", "Only display the key")
    .option("--rotate", "Rotate the unlock key")
    .action(async ({ quiet, rotate }: { readonly quiet?: true; readonly rotate?: true }) => {
      if (rotate) await changeCluster(context, () => ({ rotateUnlockKey: true }));
      if (rotate && !quiet) print(context, "Successfully rotated manager unlock key.\n");
      const status = await (rotate ? readAfterChange(context) : readStatus(context));
      if (status.key !== "") print(context, quiet ? status.key : unlockKeyText(status.key));
      warnOfPending(context, rotate ? await untilRewrapped(() => readStatus(context), context) : status);
      if (status.key === "") throw preconditionError("no unlock key is set");
    });
}

export function unlockKeyText(key: string): string {
  return [
    "To unlock a swarm manager after it restarts, run the `tsswarm swarm unlock`",
    "command and provide the following key:",
    "",
    `    ${key}`,
    "",
    "Please remember to store this key in a password manager, since without it you",
    "will not be able to restart the manager.",
  ].join("\n");
}

/** Call it after `--autolock` was stored. The key is printed before the wait, so that a failure cannot lose it. */
export async function reportAutolock(context: Context): Promise<void> {
  const { key } = await readAfterChange(context);
  if (key !== "") print(context, unlockKeyText(key));
  warnOfPending(context, await untilRewrapped(() => readStatus(context), context));
}

async function unlock(context: Context): Promise<void> {
  const { signal, stdin } = context;
  const local = await context.local();
  const { locked, state } = await local.info({}, { signal });
  if (state === InfoResponse_LocalNodeState.INACTIVE) throw preconditionError("This node is not part of a swarm");
  if (locked !== true) throw preconditionError("swarm is not locked");
  keepOutOfCoreFiles();
  const key =
    stdin.isTTY === true
      ? await promptLine(context, "Please enter unlock key: ", { isHidden: true })
      : decodeText(await readContent(context, "-", { what: "key", bytesMax: 1_024 }), "the unlock key");
  await local.swarmUnlock({ key }, { signal });
}

async function readStatus(context: Context): Promise<GetUnlockKeyResponse> {
  return (await context.control()).getUnlockKey({}, { signal: context.signal });
}

/** The managers switch to a new key whether or not anyone has seen it. */
function readAfterChange(context: Context): Promise<GetUnlockKeyResponse> {
  return retry(context, () => readStatus(context)).catch((error: unknown) => {
    warn(
      context,
      asWarning(
        "autolock-pending",
        "WARNING: the change is stored. Run `tsswarm swarm unlock-key` before any manager restarts.",
      ),
    );
    throw error;
  });
}

function warnOfPending(context: Context, status: GetUnlockKeyResponse): void {
  const warning = pendingWarning(status);
  if (warning !== undefined) warn(context, labeled(warning));
}
