// Deletes every copy of a volume.

import { isSwarmError, preconditionError, rewrap } from "../../../../proto/base/errors.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { hostsWithCopy } from "../../../../proto/model/volume/listed-copies.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { OperationClient } from "../../operation.ts";

const HOSTS_MAX = 10;

/** Resolves only if no node has the volume afterwards. Otherwise the error names those that do. Throws NotFound. */
export async function removeAllCopies(client: OperationClient, name: string): Promise<void> {
  const { signal } = client;
  const control = await client.control();
  const whatIsLeft = async (): Promise<string | undefined> => {
    const { volumes } = await collectPages(control.listClusterVolumes({ filters: [], sizes: false }, { signal }));
    const hosts = hostsWithCopy(volumes, name);
    return hosts.length === 0 ? undefined : `volume ${name} is still on ${shortList(hosts, HOSTS_MAX)}`;
  };
  try {
    await control.removeStackVolume({ name, stack: "", anyOwner: true }, { signal });
  } catch (error) {
    if (!isSwarmError(error, "FailedPrecondition", "NotFound")) throw error;
    const left = await whatIsLeft();
    if (left === undefined) throw error;
    if (error.code !== "NotFound") throw rewrap(error, `${error.message}; ${left}`);
  }
  // A 0.4.0 leader deletes only the copies of stacks, and a running container may have created another one.
  const left = await whatIsLeft();
  if (left !== undefined) throw preconditionError(`${left}: run "tsswarm volume rm --local ${name}" there`);
}
