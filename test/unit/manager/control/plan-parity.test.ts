// Tests that a plan changes nothing, and rejects and warns exactly as the real command does.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { UpdateCluster } from "../../../support/clusters/update-cluster.ts";
import { runCommand } from "../../../support/cli/run-command.ts";

const ROUTE = "--route=host=web.example.com,port=80";
const SCALED = "--autoscale=min=1,max=5,cpu=0.5";
const DATA = "--label=com.docker.stack.namespace=shop --mount=source=data,target=/data";
const STACK = "services: {db: {image: 'db:1', x-tsswarm: {anonymous_volumes: keep}}}";

interface Case {
  /** The flags that service web was created and then updated with. */
  readonly created?: string;
  readonly updated?: string;
  readonly hasOlderManager?: boolean;
  readonly command: string;
  readonly expected: RegExp;
}

const CASES: readonly Case[] = [
  { command: "service create --name=web web:1", expected: /already exists/ },
  { created: DATA, command: `service create --name=twin ${DATA} web:1`, expected: /deploy with --prune/ },
  {
    created: DATA,
    command: `service create --name=other ${DATA} --env=A=1 web:2`,
    expected: /remove it if other replaces it/,
  },
  { created: SCALED, command: "service update --replicas=3 web", expected: /is autoscaled/ },
  { created: SCALED, command: "service update --replicas=3 --force web", expected: /leave out the number of replicas/ },
  { created: "--mode=replicated-job", command: "service update --canary=1 --force web", expected: /is a job/ },
  {
    created: ROUTE,
    updated: "--image=web:2 --canary-traffic=5%",
    command: "service update --image=web:3 web",
    expected: /ends the traffic canary/,
  },
  { command: "service update --env-rm=A web", expected: /nothing was removed/ },
  { hasOlderManager: true, command: `service create --name=new --anonymous-volumes=keep web:1`, expected: /too old/ },
  { hasOlderManager: true, command: `service update --anonymous-volumes=keep web`, expected: /too old/ },
  { hasOlderManager: true, command: "stack deploy -c - shop", expected: /too old/ },
];

for (const { command, created = "--replicas=1", expected, hasOlderManager, updated } of CASES)
  test(`the plan agrees with ${command}`, async () => {
    const cluster = new UpdateCluster();
    const { proposer, store } = cluster.fake;
    const local = { resolveImage: () => Promise.resolve({ digest: "", platforms: [], warning: "" }) };
    const run = async (line: string, flag = "-d"): Promise<{ code: number; err: string }> => {
      const stdin = Readable.from([Buffer.from(STACK)]);
      const { code, err } = await runCommand(line.split(" ").toSpliced(2, 0, flag), {
        control: cluster.client,
        local,
        stdin,
      });
      return { code, err };
    };
    await run(`service create --name=web ${created} web:1`);
    cluster.pass(10);
    if (updated !== undefined) await run(`service update ${updated} web`);
    if (hasOlderManager === true) store.attach(proposer, { rejection: () => "a manager is too old" });
    const state = (): Promise<unknown> =>
      store.update((tx) => [tx.version, tx.clusters.all(), tx.services.all(), tx.revisions.count()]);
    const before = await state();
    const planned = await run(command, "--plan");
    assert.deepEqual(await state(), before);
    assert.deepEqual(planned, await run(command));
    assert.match(planned.err, expected);
  });
