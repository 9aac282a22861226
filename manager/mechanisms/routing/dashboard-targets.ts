// Tells routers where the managers serve the team dashboard, and with which keys they reach it.

import type { DashboardTargets } from "../../../proto/gen/routes.ts";
import type { TlsIdentity } from "../../../proto/rpc/tls.ts";
import { dashboardKeys } from "../ca/dashboard-keys.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export class DashboardTargetSource {
  readonly #onReady: () => void;
  /** For the root certificate with this digest. */
  #keys: { readonly caDigest: string; router?: TlsIdentity } | undefined;

  /** `onReady` is called when keys that were missing have been derived. */
  constructor(onReady: () => void) {
    this.#onReady = onReady;
  }

  /** Undefined until the keys are ready. */
  targets({ clusters, nodes }: Pick<ReadTx, "clusters" | "nodes">): DashboardTargets | undefined {
    const root = clusters.all()[0]?.rootCa;
    if (root === undefined) return undefined;
    if (this.#keys?.caDigest !== root.caDigest) {
      const keys: { readonly caDigest: string; router?: TlsIdentity } = { caDigest: root.caDigest };
      this.#keys = keys;
      // Only a bug rejects this promise, which then ends the daemon.
      void dashboardKeys(root).then(({ router }) => {
        keys.router = router;
        this.#onReady();
      });
    }
    const { router } = this.#keys;
    const managers = nodes.all().flatMap(({ id: nodeId, managerStatus }) => {
      const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(managerStatus?.addr ?? "") ?? [];
      return host === undefined ? [] : [{ nodeId, host, port: Number(port) }];
    });
    managers.sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
    return router && { managers, clientPem: router.certPem + router.keyPem, caPem: router.caPem };
  }
}
