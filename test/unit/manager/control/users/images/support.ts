// A deployer's cluster API with image admission, a real registry client and the tags that a test puts on the managers.

import type { TestContext } from "node:test";
import { LayerProofs } from "../../../../../../agent/image/restricted/layer-proofs.ts";
import {
  RestrictedImages,
  type RestrictedImagesOptions,
} from "../../../../../../agent/image/restricted/restricted-images.ts";
import type { ClusterControl } from "../../../../../../manager/mechanisms/calls/cluster-control.ts";
import type { TaskStreams } from "../../../../../../manager/mechanisms/calls/query-nodes.ts";
import type { AdmissionDeps } from "../../../../../../manager/lifecycle/users/images/admit.ts";
import { admitImages } from "../../../../../../manager/control/deployer/images.ts";
import { InventoryTag } from "../../../../../../proto/gen/blobs.ts";
import type { RegistryLogin } from "../../../../../../proto/gen/specs.ts";
import { type Clock, systemClock } from "../../../../../../proto/base/clock.ts";
import { testClient } from "../../../../../support/registry/client.ts";
import { type MockRegistry, startMockRegistry } from "../../../../../support/registry/mock-registry.ts";
import { type SampleImage, sampleImage } from "../../../../../support/registry/sample-image.ts";
import { Bench } from "../deployer/support/bench.ts";

export const PUBLIC: SampleImage = sampleImage({ content: "public" });
export const PRIVATE: SampleImage = sampleImage({ content: "private" });

export interface Images {
  readonly bench: Bench;
  /** Serves PUBLIC as pub:1 to anybody. */
  readonly open: MockRegistry;
  /** Serves PRIVATE as app:1 to anna, whose password is "a". */
  readonly closed: MockRegistry;
  readonly hostLogins: RegistryLogin[];
  /** The names under which nodes were told to fetch an image. */
  readonly sent: readonly string[];
  readonly tag: (tag: string, digest: string, stacks: readonly string[]) => void;
  readonly ci: () => ClusterControl;
}

/** The registries are on loopback, so the address rule is off unless `untrusted` has it. */
export async function openImages(t: TestContext, untrusted = testClient().client): Promise<Images> {
  const bench = await Bench.open();
  bench.changeUser({ allow: [] });
  const open = await startMockRegistry();
  const closed = await startMockRegistry({ access: { kind: "token", username: "anna", password: "a" } });
  t.after(() => Promise.all([open.close(), closed.close()]));
  open.content.add("pub", "1", PUBLIC);
  closed.content.add("app", "1", PRIVATE);
  const hostLogins: RegistryLogin[] = [];
  const tags: InventoryTag[] = [];
  const sent: string[] = [];
  const options: Partial<RestrictedImagesOptions> = {
    untrusted,
    proofs: new LayerProofs(systemClock),
    clock: systemClock,
    registries: testClient().client,
    hostCredentials: (registry) => Promise.resolve(hostLogins.filter((login) => login.registry === registry)),
  };
  let nowMs = 0;
  const clock: Clock = {
    ...systemClock,
    monotonicMs: () => nowMs,
    sleep: (ms) => Promise.resolve(void (nowMs += ms)),
  };
  const deps: AdmissionDeps = {
    store: bench.fake.store,
    clock,
    managerTags: () => tags.map((tag) => ({ hostname: "m1", tag })),
    verifyImage: (rights, ...rest) => new RestrictedImages(options as RestrictedImagesOptions, rights).verify(...rest),
  };
  const connect: TaskStreams["connect"] = async function* (_node, { open: { kind } }) {
    if (kind?.$case === "image") sent.push(kind.value.name);
    yield await Promise.resolve({ frame: { $case: "exit", value: { code: 0 } } } as const);
  };
  return {
    bench,
    open,
    closed,
    hostLogins,
    sent,
    tag: (tag, digest, stacks) => void tags.push({ ...InventoryTag.create({ tag, digest, isLocal: true }), stacks }),
    ci: () => admitImages(bench.ci, { ...deps, streams: { connect } }, bench.user),
  };
}
