// Plans a project with `up` on a fake cluster, as a user who allows its privileges, creates its external objects
// and adds the --ignore that the error names.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { FileKind } from "../../../../../../proto/gen/files.ts";
import { FileSpec } from "../../../../../../proto/gen/specs.ts";
import { PRIVILEGES } from "../../../../../../proto/model/service/privileges.ts";
import { type CommandOutcome, runCommand } from "../../../../../support/cli/run-command.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../../support/clusters/stack-cluster.ts";

const MISSING = /:\d+: (\w+) "(.*)" is declared as external/g;

export async function planUp(
  files: readonly string[],
  env: Readonly<Record<string, string>>,
  cluster: StackCluster = new StackCluster(),
): Promise<CommandOutcome> {
  // The fake gives every network a subnet, which must not take one that a file names.
  const subnet = (range: string) => [{ subnet: range, gateway: "", ipRange: "" }];
  cluster.fake.createNetwork("host", { driver: "host", ipam: subnet("192.0.2.0/24") });
  cluster.fake.createNetwork("none", { driver: "null", ipam: subnet("198.51.100.0/24") });
  const volumes: { readonly name: string }[] = [];
  const flags = ["--plan", "-p", "app", "--allow", Object.keys(PRIVILEGES).join(",")];
  const plan = (): Promise<CommandOutcome> =>
    runCommand(["up", ...files.flatMap((file) => ["-f", file]), ...flags], {
      env: { DOCKER_CONFIG: "/nonexistent", ...env },
      local: {
        resolveImage: () => Promise.resolve({ digest: "", platforms: [], warning: "", volumes: { paths: [] } }),
      },
      control: { ...cluster.client, listClusterVolumes: () => Readable.from([{ volumes }]) },
    });
  const first = await plan();
  const missing = [...first.err.matchAll(MISSING)];
  for (const [, noun, name = ""] of missing) {
    const kind = noun === "secret" ? FileKind.SECRET : FileKind.CONFIG;
    if (noun === "volume") volumes.push({ name });
    else if (noun === "network") cluster.fake.createNetwork(name, {});
    else await cluster.control.createFile({ kind, spec: FileSpec.create({ name }), data: Buffer.from("1") }, LOCAL);
  }
  const [advised] = /--ignore \S+$/m.exec(first.err) ?? [];
  flags.push(...(advised?.split(" ") ?? []));
  const last = missing.length === 0 && advised === undefined ? first : await plan();
  assert.doesNotMatch(last.err, MISSING, "the first run reports all missing objects");
  return last;
}
