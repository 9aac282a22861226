// `tsswarm volume rm`.

import { type Command, Option } from "commander";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { RemoveVolumeRequest_Scope as Scope } from "../../../proto/gen/local.ts";
import { removeAllCopies } from "../../client/operations/volume/remove.ts";
import { type Context, print } from "../context.ts";
import { forEachRef } from "../refs.ts";

interface RemoveOptions {
  readonly cluster?: boolean;
  readonly force?: boolean;
  readonly local?: boolean;
}

export function addRemoveCommand(command: Command, context: Context): void {
  command
    .command("rm")
    .alias("remove")
    .description("Remove one or more volumes. You cannot remove a volume that is in use by a container.")
    .argument("<volume...>")
    .addOption(new Option("--cluster", "Remove the copies on all nodes").conflicts("local"))
    .option("-f, --force", "Do not error if the volume does not exist")
    .option("--local", "Remove only this node's copy, even if other nodes have one")
    .action(async (names: readonly string[], options: RemoveOptions) => {
      // An unknown context is not an error of one volume.
      await context.local();
      await forEachRef(context, names, async (name) => {
        await remove(context, name, options).catch((error: unknown) => {
          if (options.force !== true || !isSwarmError(error, "NotFound")) throw error;
        });
        print(context, name);
      });
    });
}

async function remove(context: Context, name: string, options: RemoveOptions): Promise<void> {
  if (options.cluster === true) {
    try {
      await removeAllCopies(context, name);
      return;
    } catch (error) {
      // The cluster does not know anonymous volumes, so this node may still have it.
      if (!isSwarmError(error, "NotFound")) throw error;
    }
  }
  const scope = options.local === true ? Scope.THIS_NODE : Scope.ONLY_COPY;
  await (await context.local()).removeVolume({ name, scope }, { signal: context.signal });
}
