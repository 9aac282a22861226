// Warns when a restore may have turned --encrypt-data-path off. Only the nodes know whether it was turned on after the
// backup, and their reports keep it on only during a hold, in a cluster without a direct network.

import { isDirect } from "../../../proto/model/network/driver.ts";
import { normalizeNetwork } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { type Context, warn } from "../context.ts";

export async function warnOfLostEncryption(context: Context, { isHeld }: { readonly isHeld: boolean }): Promise<void> {
  const { signal } = context;
  const control = await context.control();
  if ((await control.getCluster({}, { signal })).spec?.encryptDataPath === true) return;
  const { networks } = await collectPages(control.listNetworks({ filters: [] }, { signal }));
  const direct = networks.map(normalizeNetwork).flatMap(({ spec }) => (isDirect(spec) ? [spec.name] : []));
  if (isHeld && direct.length === 0) return;
  const first = direct.length === 0 ? "" : `remove the direct networks (${direct.join(", ")}) and `;
  warn(
    context,
    `WARNING: --encrypt-data-path is off, as in the backup. If you turned it on later, ${first}run 'tsswarm swarm update --encrypt-data-path' again.`,
  );
}
