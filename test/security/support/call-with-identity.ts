// Calls each kind of listener of a lab's manager with a saved identity, and prints the outcomes as JSON.
// Arguments: the identity's directory, the roots that verify the manager, its address and its node ID.

import { readFileSync } from "node:fs";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { BlobsService } from "../../../proto/gen/blobs.ts";
import { NodeCaService } from "../../../proto/gen/ca.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import { RaftService } from "../../../proto/gen/raft.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { tlsChannel } from "../../../proto/rpc/channel.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import type { Method } from "../../../proto/rpc/methods.ts";
import { peerCredentials } from "../../../proto/rpc/tls.ts";

const [dir = "", roots = "", host = "", nodeId = ""] = process.argv.slice(2);
const read = (path: string): string => readFileSync(path, "utf8");
const identity = { certPem: read(`${dir}/cert.pem`), keyPem: read(`${dir}/key.pem`), caPem: read(roots) };

/** Sends an empty request, which a listener that accepts the caller answers or rejects for its content. */
async function outcome(port: number, method: Method): Promise<string> {
  const channel = tlsChannel(`${host}:${port}`, peerCredentials(identity, nodeId));
  const call = createClient({ method }, channel).method as (input: unknown, options: object) => unknown;
  const input = method.requestStream ? ReadableStream.from([]) : method.requestDeserialize(Buffer.alloc(0));
  try {
    const response = call(input, { signal: AbortSignal.timeout(30_000) });
    await (method.responseStream ? Array.fromAsync(response as AsyncIterable<unknown>) : response);
    return "ok";
  } catch (error) {
    return isSwarmError(error) ? error.code : String(error);
  } finally {
    channel.close();
  }
}

const outcomes = {
  control: await outcome(DEFAULTS.clusterPort, ControlService.getCluster),
  raft: await outcome(DEFAULTS.clusterPort, RaftService.messages),
  renewal: await outcome(DEFAULTS.clusterPort, NodeCaService.issueNodeCertificate),
  images: await outcome(DEFAULTS.imagePort, BlobsService.read),
};
process.stdout.write(JSON.stringify(outcomes));
