// Tests how `service create` and `service update` pin an image's digest, given the local daemon's response.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { runCreate } from "../../../../../deploy/cli/service/create.ts";
import type { FlagValues } from "../../../../../deploy/cli/service/flags/types.ts";
import { runUpdate } from "../../../../../deploy/cli/service/update.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { ResolveImageResponse } from "../../../../../proto/gen/local.ts";
import { Service } from "../../../../../proto/gen/objects.ts";
import type { ServiceSpec } from "../../../../../proto/gen/specs.ts";
import { webSpec } from "../../../../support/manager/cluster-state.ts";

const [OLD = "", NEW = ""] = ["ab", "cd"].map((hex) => `sha256:${hex.repeat(32)}`);
const ARM = { os: "linux", architecture: "arm64" };
const AMD = { os: "linux", architecture: "amd64" };

interface Said {
  readonly spec: ServiceSpec | undefined;
  readonly warnings: string;
  readonly asked: readonly string[];
}

/** Runs a subcommand against a daemon that resolves web:1 to OLD. */
async function said(verb: (context: Context) => Promise<void>, answer: () => ResolveImageResponse): Promise<Said> {
  let spec: ServiceSpec | undefined;
  let warnings = "";
  const asked: string[] = [];
  const before = webSpec({ imageDigest: OLD });
  const placement = { ...before.task.placement, platforms: [ARM], imagePlatforms: [AMD] };
  const stored = { ...Service.create({ id: "s1" }), spec: { ...before, task: { ...before.task, placement } } };
  const take = (request: { readonly spec: ServiceSpec | undefined }): Promise<object> => {
    ({ spec } = request);
    return Promise.resolve({ service: stored, warnings: [] });
  };
  const context = {
    local: () =>
      Promise.resolve({
        resolveImage: ({ reference }: { readonly reference: string }) => {
          asked.push(reference);
          return Promise.try(answer);
        },
      }),
    control: () =>
      Promise.resolve({ createService: take, updateService: take, getService: () => Promise.resolve(stored) }),
    env: { DOCKER_CONFIG: "/nowhere" },
    signal: new AbortController().signal,
    stdout: { write: () => true },
    stderr: { write: (text: string) => void (warnings += text) },
  };
  await verb(context as unknown as Context);
  return { spec, warnings, asked };
}

const found = (): ResolveImageResponse => ({ digest: NEW, platforms: [AMD], warning: "" });

function pinnedBy({ spec }: Said): readonly unknown[] {
  const { container, placement } = spec?.task ?? {};
  return [container?.image, container?.imageDigest, placement?.imagePlatforms, placement?.platforms];
}

test("a new service is pinned to the current digest, and is created even if the lookup fails", async () => {
  const create = (given: FlagValues) => (context: Context) =>
    runCreate(context, { image: "web:2", args: [], given: { ...given, detach: true } });
  assert.deepEqual(pinnedBy(await said(create({}), found)), ["web:2", NEW, [AMD], []]);
  const unknown = await said(create({}), () => ({ digest: "", platforms: [AMD], warning: "no registry answers" }));
  assert.deepEqual(pinnedBy(unknown), ["web:2", "", [], []]);
  assert.equal(unknown.warnings, "no registry answers\n");
  const unasked = await said(create({ resolveImage: false }), found);
  assert.deepEqual([pinnedBy(unasked)[1], unasked.asked], ["", []]);
});

test("updating the image resolves it again, and other updates keep the digest and platforms", async () => {
  const update = (given: FlagValues) => (context: Context) => runUpdate(context, "web", { ...given, detach: true });
  assert.deepEqual(pinnedBy(await said(update({ image: "web:1" }), found)), ["web:1", NEW, [AMD], [ARM]]);
  assert.deepEqual(pinnedBy(await said(update({ image: "web:1", resolveImage: false }), found)), [
    ...["web:1", "", []],
    [ARM],
  ]);
  const other = await said(update({ env: ["A=1"], resolveImage: false }), found);
  assert.deepEqual([pinnedBy(other), other.asked], [["web:1", OLD, [AMD], [ARM]], []]);
});

test("an update that the daemon refuses is not sent without a digest", async () => {
  const refusing = (): never => {
    throw new SwarmError("FailedPrecondition", "this node's copy may be older");
  };
  const update = (context: Context): Promise<void> => runUpdate(context, "web", { image: "web:2", detach: true });
  await assert.rejects(said(update, refusing), /may be older/);
});
