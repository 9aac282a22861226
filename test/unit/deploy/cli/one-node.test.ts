// Through a context or --node, a command that sees only one node names it.

import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import type { Context } from "../../../../deploy/cli/context.ts";
import { ONE_NODE_COMMANDS, nameNode } from "../../../../deploy/cli/one-node.ts";
import { commandAliases } from "../../../../deploy/cli/short-forms.ts";
import { pathOf } from "../../../../deploy/cli/usage.ts";
import { InfoResponse } from "../../../../proto/gen/local.ts";
import { bufferedText } from "../../../support/buffered-text.ts";
import { commandTree, loadProgram, usageErrorOf } from "../../../support/cli/cli-program.ts";

const program = await loadProgram();
const names = commandTree(program)
  .filter(({ commands }) => commands.length === 0)
  .map((command) => pathOf(command).replace("tsswarm ", ""));

/** The other subcommands of the groups that have commands about one node. */
const UNNAMED = [
  // They create or change what the user names, or pass on a container's own output.
  /^container (attach|commit|cp|create|diff|exec|export|kill|logs|pause|rename|restart|rm|run|start|stop|top|unpause|update|wait)$/,
  /^(image (build|import|load|pull|push|rm|save|tag)|builder build|volume (create|rm|unfence)|system (dial-stdio|shutdown))$/,
  /^network (connect|create|disconnect|rm)$/,
  // They are about the cluster.
  /^volume (backups?|cancel|convert|destination .*|failover|forget|move|operations|restore|snapshots|use)$/,
  /^(system (backup|events|restore|upgrade)|network (doctor|inspect|ls|prune))$/,
];

async function noteFor(
  name: string,
  { argv = [] as string[], hostname = "m2", isLimited = false, isRemote = true } = {},
) {
  const stderr = new PassThrough();
  const info = () => Promise.resolve(InfoResponse.create({ nodeId: "id2", description: { hostname } }));
  const context = {
    isLimitedUser: () => Promise.resolve(isLimited),
    isRemote: () => Promise.resolve(isRemote),
    local: () => Promise.resolve({ info }),
    stderr,
  };
  await nameNode(context as unknown as Context, { name, argv });
  return bufferedText(stderr);
}

test("every command of a node's containers, images, volumes and disk names the node, or has a reason not to", async () => {
  for (const name of names) {
    const [full = name] = commandAliases(name);
    const isNamed =
      /^(builder|container|image|network|system|volume) /.test(full) && !UNNAMED.some((each) => each.test(full));
    assert.match(await noteFor(name), isNamed ? /^Only on node m2\. For .*: tsswarm .*\n$/ : /^$/, name);
    assert.equal(await noteFor(name, { isRemote: false }), "", name);
  }
});

test("the note points to the form for the cluster, which has no note", async () => {
  assert.equal(await noteFor("volume ls"), "Only on node m2. For the cluster: tsswarm volume ls --cluster\n");
  assert.equal(await noteFor("volume ls", { argv: ["volume", "ls", "--cluster"] }), "");
  assert.match(await noteFor("ps", { hostname: "" }), /^Only on node id2\./);
  assert.equal(await noteFor("images", { isLimited: true }), "");
  for (const [name, wider] of ONE_NODE_COMMANDS) {
    assert.ok(names.includes(name), name);
    if (wider !== undefined) assert.equal(usageErrorOf(program, wider.split(" ")), undefined, wider);
  }
});
