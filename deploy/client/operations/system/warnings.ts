// Reports what a cluster lacks, or has suspended, after its state came from a backup.

import { isReason } from "../../../../proto/base/reason.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { FileKind } from "../../../../proto/gen/files.ts";
import type { RestoreStatus } from "../../../../proto/gen/restore.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";

/** No route is served until these routers have reported, because they may know newer protection than the backup. */
export interface RoutersAwaited {
  readonly kind: "routers-awaited";
  readonly routers: readonly string[];
}

export function reportUnconfirmedUsers(onProgress: OnProgress, { unconfirmedUsers }: RestoreStatus): void {
  if (unconfirmedUsers.length === 0) return;
  reportLabeled(onProgress, [
    asWarning(
      "user-suspended",
      `these users are suspended, because the recovered state may include access that was later revoked: ${unconfirmedUsers.join(", ")}.\n` +
        "Review each with 'tsswarm user inspect NAME', and confirm it with 'tsswarm user update --resume NAME'.",
    ),
  ]);
}

export function reportServicesWithoutSecrets(onProgress: OnProgress, status: RestoreStatus): void {
  for (const { secrets, service } of status.servicesWithoutSecrets)
    reportLabeled(onProgress, [
      asWarning(
        "restore-lacks",
        `tasks of service ${service} that are stopped will not come back until 'tsswarm secret set' fills ${secrets.join(", ")}.`,
      ),
    ]);
}

export function reportRoutes(onProgress: OnProgress<RoutersAwaited>, status: RestoreStatus): void {
  const { awaitedRouters, closedRoutes, openRoutes } = status;
  if (awaitedRouters.length > 0) onProgress({ kind: "routers-awaited", routers: awaitedRouters });
  if (openRoutes.length > 0)
    reportLabeled(onProgress, [
      asWarning(
        "restore-open-routes",
        `no router has reported protection that was added after the backup. Without one, these routes are open to everybody: ${openRoutes.join(", ")}.`,
      ),
    ]);
  for (const route of closedRoutes) reportLabeled(onProgress, [asWarning("restore-lacks", `route ${route}`)]);
}

/** An unencrypted backup has no secrets, webhook URLs or credentials of destinations, so they are restored empty. */
export async function reportEmptySecrets(client: OperationClient, onProgress: OnProgress): Promise<void> {
  const control = await client.control();
  const call = { signal: client.signal };
  const report = (text: string): void => reportLabeled(onProgress, [asWarning("restore-lacks", text)]);
  for (const { error, origin, why } of (await control.listWebhooks({}, call)).webhooks)
    if (isReason(why, "url-lost")) report(`webhook ${origin} gets no alerts; ${error}.`);
  for (const { error } of (await collectPages(control.listBackupDestinations({}, call))).destinations)
    if (error !== "") report(`${error}.`);
  const { files } = await collectPages(
    control.listFiles({ kind: FileKind.SECRET, filters: [], withData: false }, call),
  );
  const names = files.filter(({ isEmpty }) => isEmpty).map(({ file }) => file?.spec?.name);
  if (names.length > 0)
    report(
      `the backup did not include the contents of these secrets: ${names.join(", ")}.\n` +
        "New tasks that need them cannot start until you run 'tsswarm secret set NAME FILE'.",
    );
}

/**
 * If --encrypt-data-path was turned on after the backup, the first node that connects turns it on again. No other record
 * of it exists, so it stays off if all those nodes are lost.
 */
export async function reportEncryptionOff(client: OperationClient, onProgress: OnProgress): Promise<void> {
  const { spec } = await (await client.control()).getCluster({}, { signal: client.signal });
  if (spec?.encryptDataPath === true) return;
  reportLabeled(onProgress, [
    asWarning(
      "restore-encryption-off",
      "--encrypt-data-path is off, as in the backup, until a node that used it connects. If all such nodes are lost, run 'tsswarm swarm update --encrypt-data-path'.",
    ),
  ]);
}
