// Tests how a session acknowledges network tables to leaders with and without the acknowledgement stream.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type NetworkFollower, type NetworkLink, followNetworks } from "../../../agent/session-networks.ts";
import { aborted } from "../../../proto/base/abort.ts";
import { SessionMessage } from "../../../proto/gen/dispatcher.ts";
import { type AcknowledgeTableRequest, NetworkTableMessage } from "../../../proto/gen/networks.ts";
import { settled } from "../../support/time/manual-clock.ts";

for (const way of ["stream", "call"])
  test(`acknowledges only applied tables by ${way}, and ends the session if that fails`, async (t) => {
    const received: string[] = [];
    const receive = (by: string, { programPorts, sequence }: AcknowledgeTableRequest) => {
      received.push([by, sequence, ...programPorts].join(" "));
      if (programPorts.length > 0) throw new Error("no longer the leader");
      return {};
    };
    const client: Partial<NetworkLink["client"]> = {
      async *table(_request, { signal }) {
        for (const resultsIn of [1, 2]) yield NetworkTableMessage.create({ resultsIn });
        await aborted(signal);
      },
      acknowledge: (request) => Promise.try(() => receive("call", request)),
      async *acknowledgeStream(requests) {
        for await (const request of requests) receive("stream", request);
        yield {};
      },
    };
    const ports: string[] = [];
    let reportPorts: (() => Promise<void>) | undefined;
    const follower: NetworkFollower = {
      take: ({ resultsIn }) => Promise.resolve(resultsIn === 1 ? 1 : undefined),
      connect: (_uplink, report) => void (reportPorts = report),
      programPorts: () => ports,
    };
    const session = SessionMessage.create({ sessionId: "s", acceptsAcknowledgeStream: way === "stream" || undefined });
    const following = followNetworks({ client: client as NetworkLink["client"], follower }, session, t.signal);
    await settled();
    ports.push("22/tcp");
    await reportPorts?.();
    await assert.rejects(following, /no longer the leader/);
    assert.deepEqual(received, [`${way} 1`, `${way} 1 22/tcp`]);
    assert.equal(reportPorts, undefined);
  });
