// The BuildKit RPCs that tsswarm supports: those served by the builder, and those served by the client in a session.

import * as wire from "../gen/buildkit.ts";
import type { Codec } from "./messages.ts";

export interface Method<Request, Response> {
  readonly path: string;
  readonly request: Codec<Request>;
  readonly response: Codec<Response>;
}

function method<A, B>(path: string, request: Codec<A>, response: Codec<B>): Method<A, B> {
  return { path: `/moby.${path}`, request, response };
}

export const CONTROL: Readonly<{
  info: Method<wire.Nothing, wire.BuilderInfo>;
  listWorkers: Method<wire.Nothing, wire.Workers>;
  solve: Method<wire.SolveRequest, wire.SolveResponse>;
  status: Method<wire.Named, wire.StatusResponse>;
  diskUsage: Method<wire.UsageRequest, wire.UsageResponse>;
  prune: Method<wire.PruneRequest, wire.UsageRecord>;
  session: Method<wire.Chunk, wire.Chunk>;
  history: Method<wire.Nothing, wire.Nothing>;
}> = {
  info: method("buildkit.v1.Control/Info", wire.Nothing, wire.BuilderInfo),
  listWorkers: method("buildkit.v1.Control/ListWorkers", wire.Nothing, wire.Workers),
  solve: method("buildkit.v1.Control/Solve", wire.SolveRequest, wire.SolveResponse),
  status: method("buildkit.v1.Control/Status", wire.Named, wire.StatusResponse),
  diskUsage: method("buildkit.v1.Control/DiskUsage", wire.UsageRequest, wire.UsageResponse),
  prune: method("buildkit.v1.Control/Prune", wire.PruneRequest, wire.UsageRecord),
  session: method("buildkit.v1.Control/Session", wire.Chunk, wire.Chunk),
  history: method("buildkit.v1.Control/ListenBuildHistory", wire.Nothing, wire.Nothing),
};

export const BRIDGE: Readonly<{
  ping: Method<wire.Nothing, wire.Pong>;
  plan: Method<wire.PlanRequest, wire.PlanResponse>;
  evaluate: Method<wire.Nothing, wire.Nothing>;
  return: Method<wire.ReturnRequest, wire.Nothing>;
}> = {
  ping: method("buildkit.v1.frontend.LLBBridge/Ping", wire.Nothing, wire.Pong),
  plan: method("buildkit.v1.frontend.LLBBridge/Solve", wire.PlanRequest, wire.PlanResponse),
  evaluate: method("buildkit.v1.frontend.LLBBridge/Evaluate", wire.Nothing, wire.Nothing),
  return: method("buildkit.v1.frontend.LLBBridge/Return", wire.ReturnRequest, wire.Nothing),
};

export const SESSION: Readonly<{
  readFolder: Method<wire.Packet, wire.Packet>;
  writeFolder: Method<wire.Packet, wire.Packet>;
  writeArchive: Method<wire.Chunk, wire.Chunk>;
  readArchive: Method<wire.Chunk, wire.Chunk>;
  credentials: Method<wire.Named, wire.Credentials>;
  secret: Method<wire.Named, wire.Chunk>;
  checkAgent: Method<wire.Named, wire.Nothing>;
  forwardAgent: Method<wire.Chunk, wire.Chunk>;
}> = {
  readFolder: method("filesync.v1.FileSync/DiffCopy", wire.Packet, wire.Packet),
  writeFolder: method("filesync.v1.FileSend/DiffCopy", wire.Packet, wire.Packet),
  writeArchive: method("filesync.v1.FileSend/DiffCopy", wire.Chunk, wire.Chunk),
  readArchive: method("upload.v1.Upload/Pull", wire.Chunk, wire.Chunk),
  credentials: method("filesync.v1.Auth/Credentials", wire.Named, wire.Credentials),
  secret: method("buildkit.secrets.v1.Secrets/GetSecret", wire.Named, wire.Chunk),
  checkAgent: method("sshforward.v1.SSH/CheckAgent", wire.Named, wire.Nothing),
  forwardAgent: method("sshforward.v1.SSH/ForwardAgent", wire.Chunk, wire.Chunk),
};
