// A fake cluster with the stack "shop", and the calls that make, list and roll back its releases.

import { StackSpec } from "../../../proto/gen/stacks.ts";
import type { ClusterControl } from "../../../manager/mechanisms/calls/cluster-control.ts";
import { listReleases } from "../../../manager/lifecycle/stacks/releases/history.ts";
import { releaseStatus } from "../../../deploy/client/queries/releases.ts";
import { UpdateServiceRequest } from "../../../proto/gen/control.ts";
import { ExportReleaseRequest, type Release } from "../../../proto/gen/releases.ts";
import type { DeployOptions, Deployment } from "../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { LOCAL } from "./network-control.ts";
import { StackCluster } from "./stack-cluster.ts";

/** Returns the arguments of the deploy. */
export async function exported(
  control: ClusterControl,
  request: Partial<ExportReleaseRequest> & { readonly stack: string },
): Promise<[StackSpec, Partial<DeployOptions>]> {
  const pages = control.exportRelease({ ...ExportReleaseRequest.create(), ...request }, LOCAL);
  const { configs, networks, redeploy, secrets, services, source } = await collectPages(pages);
  const stack = { ...StackSpec.create({ name: request.stack }), configs, networks, secrets, services };
  return [stack, { redeploy, source: source.length === 0 ? undefined : source, prune: true }];
}

export class ReleaseCluster extends StackCluster {
  releases(): readonly Release[] {
    while (this.fake.run());
    return listReleases(this.fake.view, "shop");
  }

  /** Newest first, as "NUMBER STATUS". */
  history(): readonly string[] {
    return this.releases().map((release) => `${release.number} ${releaseStatus(release)}`);
  }

  async rollBack(request: Partial<ExportReleaseRequest> = {}): Promise<Deployment> {
    this.releases();
    return this.deploy(...(await exported(this.control, { stack: "shop", rollbackTo: 0, ...request })));
  }

  imageOf(service: string): string {
    return this.service(service).spec.task.container.image;
  }

  async update(service: string, request: Partial<UpdateServiceRequest>): Promise<void> {
    const { id, meta } = this.service(service);
    await this.control.updateService(
      { ...UpdateServiceRequest.create({ id, version: meta.version, knowsFiles: true }), ...request },
      LOCAL,
    );
  }

  setImage(service: string, image: string, more: Partial<NormalizedServiceSpec> = {}): Promise<void> {
    const { spec } = this.service(service);
    return this.update(service, {
      spec: { ...spec, ...more, task: { ...spec.task, container: { ...spec.task.container, image } } },
    });
  }

  /** Lets updates run to their end. */
  pass(seconds = 60): void {
    const endMs = this.fake.nowMs + seconds * 1_000;
    this.until(() => this.fake.nowMs >= endMs);
  }
}
