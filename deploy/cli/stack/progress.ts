// Prints the progress of a deployment, and runs the commands that do no more than that: `stack rm`, `wait` and `cancel`.

import { errorText, hasReason } from "../../../proto/base/errors.ts";
import { sanitizeText } from "../../../proto/base/sanitize.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { withBackupAges } from "../../../proto/model/volume/backup-age.ts";
import type { OnProgress } from "../../client/operation.ts";
import type { ImageKept } from "../../client/operations/service/images.ts";
import { progressLines } from "../../client/operations/stack/report.ts";
import { cancelDeploy, removeStack, type StackRemoval } from "../../client/operations/stack/stop.ts";
import { type StackEvent, waitForStack } from "../../client/operations/stack/wait.ts";
import type { StackSource } from "../../client/operations/stack/load.ts";
import { confirmUnless } from "../confirm.ts";
import { type Context, inform, print, warn } from "../context.ts";
import { forEachRef } from "../refs.ts";
import { showProgress } from "../service/progress.ts";

/** If the deployment fails, prints the reason and sets the exit status. */
export async function showDeployment(
  context: Context,
  operation: (onProgress: OnProgress<StackEvent | ImageKept>) => Promise<unknown>,
  quiet = false,
): Promise<void> {
  try {
    await showProgress(context, { quiet }, (show) =>
      operation((event) => {
        if (event.kind === "warning" || event.kind === "image-kept" || event.kind === "routing") show(event);
        else
          for (const line of progressLines(event, { quiet }))
            print(context, sanitizeText(withBackupAges(line, context.now())));
      }),
    );
  } catch (error) {
    if (!hasReason(error, "deployment-failed")) throw error;
    inform(context, errorText(error));
    context.exit(1);
  }
}

export async function remove(
  context: Context,
  names: readonly string[],
  { claim, detach, expire, yes }: Pick<StackRemoval, "claim" | "detach" | "expire"> & { readonly yes?: boolean },
): Promise<void> {
  // An unknown context is not an error of one stack.
  await context.control();
  const { removeWithAdvice } = await import("../../client/operations/trash/undo-advice.ts");
  await forEachRef(context, names, async (name) => {
    const request = { name, claim, detach, expire, confirm: confirmUnless(context, yes) };
    const advice = await removeWithAdvice(context, name, () =>
      showDeployment(context, (on) => removeStack(context, request, on)),
    );
    if (advice !== undefined) inform(context, advice);
  });
}

export async function removeWithVolumes(
  context: Context,
  project: StackSource & { readonly name: string },
  { claim, yes }: Pick<StackRemoval, "claim"> & { readonly yes?: boolean },
): Promise<void> {
  const { projectVolumes } = await import("../../client/operations/up/volumes.ts");
  const { removeWithAdvice } = await import("../../client/operations/trash/undo-advice.ts");
  const { name: stack } = project;
  // Invalid files fail here, before anything is removed.
  await projectVolumes(context, project);
  const control = await context.control();
  const removeAll = async (on: OnProgress<StackEvent>): Promise<void> => {
    await removeStack(context, { name: stack, claim, detach: false, confirm: confirmUnless(context, yes) }, on);
    const { deleted = [], kept = [] } = await projectVolumes(context, project);
    await forEachRef(context, deleted, async (name) => {
      await control.removeStackVolume({ name, stack }, { signal: context.signal });
      print(context, `Removed volume ${name}`);
    });
    for (const name of kept)
      warn(
        context,
        asWarning(
          "volume-stays",
          `volume ${name} stays, because it is a bound directory, external or not used by the file: "tsswarm volume rm --cluster ${name}" removes it`,
        ),
      );
  };
  const advice = await removeWithAdvice(context, stack, () => showDeployment(context, removeAll));
  if (advice !== undefined) inform(context, advice);
}

export function wait(context: Context, name: string, quiet = false): Promise<void> {
  return showDeployment(context, (on) => waitForStack(context, { name }, on), quiet);
}

export async function cancel(context: Context, name: string, detach = false): Promise<void> {
  await showDeployment(context, async (on) => {
    await cancelDeploy(context, { name, detach }, on);
    if (!detach) print(context, `Stack ${name} is rolled back`);
  });
}
