// `tsswarm volume rm`.

import { type Command, Option } from "commander";
import { isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { RemoveVolumeRequest_Scope as Scope } from "../../../proto/gen/local.ts";
import { levelOfVersion } from "../../../proto/model/levels.ts";
import { removeWithAdvice } from "../../client/operations/trash/undo-advice.ts";
import { removeAllCopies } from "../../client/operations/volume/remove.ts";
import { type Context, inform, print } from "../context.ts";
import { forEachRef } from "../refs.ts";
import { addConfirmOption } from "../protected-stacks.ts";

const SCOPE_LEVEL = 5;

interface RemoveOptions {
  readonly cluster?: boolean;
  readonly force?: boolean;
  readonly local?: boolean;
}

export function addRemoveCommand(command: Command, context: Context): void {
  addConfirmOption(command.command("rm"), context)
    .alias("remove")
    .description("Remove one or more volumes. You cannot remove a volume that is in use by a container.")
    .argument("<volume...>")
    .addOption(new Option("--cluster", "Remove the copies on all nodes").conflicts("local"))
    .option("-f, --force", "Do not error if the volume does not exist")
    .option("--local", "Remove only this node's copy, even if other nodes have one")
    .action(async (names: readonly string[], options: RemoveOptions) => {
      // An unknown context is not an error of one volume.
      await context.local();
      if (options.cluster !== true) await checkScopeKnown(context, options);
      await forEachRef(context, names, async (name) => {
        await remove(context, name, options).catch((error: unknown) => {
          if (options.force !== true || !isSwarmError(error, "NotFound")) throw error;
        });
        print(context, name);
      });
    });
}

/** A 0.4.0 daemon ignores the scope. It deletes its own copy for an admin, and every copy for a deployer, who is remote. */
async function checkScopeKnown(context: Context, { local }: RemoveOptions): Promise<void> {
  const { version } = await (await context.local()).version({}, { signal: context.signal });
  if (levelOfVersion(version) >= SCOPE_LEVEL || (local === true && !(await context.isRemote()))) return;
  throw preconditionError(
    `the daemon runs ${version}, which does not check for other copies: use --cluster to delete all copies, or --local on the node itself to delete only its copy`,
  );
}

async function remove(context: Context, name: string, options: RemoveOptions): Promise<void> {
  if (options.cluster === true) {
    try {
      const advice = await removeWithAdvice(context, name, () => removeAllCopies(context, name));
      if (advice !== undefined) inform(context, advice);
      return;
    } catch (error) {
      // The cluster does not know anonymous volumes, so this node may still have it.
      if (!isSwarmError(error, "NotFound")) throw error;
    }
  }
  const scope = options.local === true ? Scope.THIS_NODE : Scope.ONLY_COPY;
  await (await context.local()).removeVolume({ name, scope }, { signal: context.signal });
}
