// A fake cluster with the deployer "ci" of stack shop, and a stack "bank" and some objects outside any stack that are
// not theirs.

import assert from "node:assert/strict";
import type { ClusterControl } from "../../../../../../../manager/mechanisms/calls/cluster-control.ts";
import type { ControlDeps } from "../../../../../../../manager/control/create-control.ts";
import { deployerControl } from "../../../../../../../manager/control/deployer/control.ts";
import { systemClock } from "../../../../../../../proto/base/clock.ts";
import { SwarmError } from "../../../../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../../../../proto/base/random.ts";
import { UpdateServiceRequest, type UpdateServiceResponse } from "../../../../../../../proto/gen/control.ts";
import { FileKind } from "../../../../../../../proto/gen/files.ts";
import { FileSpec, ServiceSpec } from "../../../../../../../proto/gen/specs.ts";
import type { DeployOptions, DeployStackResponse, StackSpec } from "../../../../../../../proto/gen/stacks.ts";
import { User, type UserLimits, UserRole, type UserSpec } from "../../../../../../../proto/gen/users.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../../../../proto/model/service/stack.ts";
import { type NormalizedUser, normalizeUser } from "../../../../../../../proto/model/users/user.ts";
import { collectPages } from "../../../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../../../proto/rpc/stack-messages.ts";
import { LOCAL, make } from "../../../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../../../support/clusters/stack-cluster.ts";
import { leaderDefaults } from "../../../../../../support/clusters/leader-defaults.ts";

/** Any subset of a message's fields, at any depth. */
export type Fields = Readonly<Record<string, unknown>>;

export const SHOP: Readonly<Record<string, string>> = { [STACK_LABEL]: "shop" };
export const BANK: Readonly<Record<string, string>> = { [STACK_LABEL]: "bank" };
export const HOST_BIND: Fields = { mounts: [{ source: "/srv", target: "/srv" }] };

export function replicas(count: number): Fields {
  return { mode: { $case: "replicated", value: { replicas: count } } };
}

/** The service shop_web, with these container, task and service fields. */
export function service(container: Fields = {}, task: Fields = {}, rest: Fields = {}): NormalizedServiceSpec {
  const spec = { name: "shop_web", labels: SHOP, ...replicas(1), ...rest };
  return normalizeServiceSpec(
    ServiceSpec.fromPartial({ ...spec, task: { ...task, container: { image: "web:1", ...container } } }),
  );
}

export async function assertDenied(call: Promise<unknown>, pattern: RegExp): Promise<void> {
  await assert.rejects(call, (error) => {
    assert.ok(error instanceof SwarmError, String(error));
    assert.match(error.message, pattern);
    assert.equal(error.code, "PermissionDenied");
    return true;
  });
}

export class Bench extends StackCluster {
  readonly #random = seededRandom(2);
  /** Replaces dependencies of the deployer's API. */
  deps: Partial<ControlDeps> = {};
  /** The protected stacks that the deployer confirms. */
  typedNames: readonly string[] = [];

  static async open(): Promise<Bench> {
    const bench = new Bench();
    const { control, fake } = bench;
    const spec = { name: "ci", role: UserRole.DEPLOYER, stacks: ["shop"] as readonly string[] };
    fake.commit((tx) => tx.users.create(normalizeUser(User.fromPartial({ id: "u1", spec }))));
    bench.allow();
    for (const [name, labels] of Object.entries({ shop_net: SHOP, bank_net: BANK, proxy: {} }))
      await make(control, name, { labels });
    fake.createNetwork("host", { driver: "host" });
    fake.createNetwork("none", { driver: "null" });
    for (const kind of [FileKind.SECRET, FileKind.CONFIG])
      for (const [name, labels] of Object.entries({ shop_key: SHOP, bank_key: BANK, shop_loose: {} }))
        await control.createFile(
          { kind, spec: { ...FileSpec.create({ name }), labels }, data: Buffer.from("1") },
          LOCAL,
        );
    await bench.createAsAdmin(service({ env: ["PIN=1234"] }, {}, { name: "bank_db", labels: BANK }));
    return bench;
  }

  get user(): NormalizedUser {
    return this.fake.view.users.get("u1") ?? assert.fail("the user is gone");
  }

  /** The API for one call. */
  get ci(): ClusterControl {
    const deps: ControlDeps = {
      ...leaderDefaults(),
      store: this.fake.store,
      clock: systemClock,
      random: this.#random,
      members: () => [],
      rotateTokens: (rootCa) => rootCa,
      streams: { connect: () => assert.fail("no stream is wanted here") },
      ...this.deps,
    };
    return deployerControl(deps, this.user, this.typedNames);
  }

  changeUser(change: Partial<UserSpec>): void {
    const { user } = this;
    this.fake.commit((tx) => tx.users.update(normalizeUser({ ...user, spec: { ...user.spec, ...change } })));
  }

  /** Replaces the grants. Images have their own tests. */
  allow(...grants: readonly string[]): void {
    this.changeUser({ allow: ["image=*", ...grants] });
  }

  limit(limits: Partial<UserLimits>): void {
    this.changeUser({ limits: { excludeManagers: false, requireUserns: false, ...limits } });
  }

  createAsAdmin(spec: ServiceSpec): Promise<unknown> {
    return this.control.createService({ spec }, LOCAL);
  }

  create(spec: ServiceSpec): Promise<unknown> {
    return this.ci.createService({ spec }, LOCAL);
  }

  update(spec: ServiceSpec, more: Partial<UpdateServiceRequest> = {}, as = this.ci): Promise<UpdateServiceResponse> {
    const { id, meta } = this.service(spec.name);
    const request = UpdateServiceRequest.create({ id, version: meta.version, knowsFiles: true });
    return as.updateService({ ...request, spec, ...more }, LOCAL);
  }

  submit(stack: StackSpec, options: Partial<DeployOptions> = {}): Promise<DeployStackResponse> {
    return collectPages(this.ci.deployStack(stackMessages(stack, options), LOCAL));
  }
}
