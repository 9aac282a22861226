// The gRPC calls that run a build. Solve lasts for the whole build. It either carries the Dockerfile options itself or,
// with buildx, leaves them to the bridge service. In that case the build starts only after the client has requested a
// plan and returned it.

import type { BuildEvent, BuildRequest, BuildResult } from "../../../../../agent/index.ts";
import { abortable } from "../../../../../proto/base/abort.ts";
import { invalid } from "../../../../../proto/base/errors.ts";
import { labeled } from "../../../../../proto/base/warning.ts";
import { singleMessage } from "../../../../../proto/buildkit/messages.ts";
import { BRIDGE, CONTROL } from "../../../../../proto/buildkit/methods.ts";
import { type GrpcCallContext, type Handler, streaming, unary } from "../../../../../proto/buildkit/server.ts";
import { GrpcError, STATUS } from "../../../../../proto/buildkit/error.ts";
import { excerptIn } from "../../../../../proto/buildkit/status.ts";
import {
  Plan,
  type PlanRequest,
  type Pong,
  type SolveRequest,
  type SolveResponse,
} from "../../../../../proto/gen/buildkit.ts";
import { PREVIEW } from "../../../../../proto/model/image/build-job.ts";
import { fullReference, parseImageReference } from "../../../../../proto/model/image/reference.ts";
import { runBuild } from "../../images/restricted.ts";
import type { Backend } from "../../route.ts";
import type { ApiRequest } from "../../server/request.ts";
import { imageOutput } from "../request.ts";
import { sessionsOf } from "../session/sessions.ts";
import { type Job, Jobs } from "./jobs.ts";
import { linkedJobs, planOf, withLinkedImages } from "./linked.ts";
import { readSolve } from "./options.ts";
import { sourceLocationOf, statusMessages, withExcerpt } from "./status.ts";

const enabled = (...ids: string[]): Pong["frontend"] => ids.map((id) => ({ id, enabled: true }));
const PONG: Pong = {
  frontend: enabled(
    "return",
    "proto.refarray",
    "importcaches",
    "frontend.inputs",
    "reference.output",
    "gateway.evaluate",
    "gateway.solve.evaluate",
  ),
  graph: enabled("gc.freespacefilter"),
};

interface Scope {
  readonly backend: Backend;
  /** The request that opened the connection. */
  readonly upgrade: ApiRequest;
  readonly jobs: Jobs;
  readonly job: Job;
  readonly signal: AbortSignal;
}

type Warning = Extract<BuildEvent, { kind: "warning" }>;

export function solveHandlers(backend: Backend, upgrade: ApiRequest): Handler[] {
  const jobs = new Jobs(backend.clock);
  const jobOf = (call: GrpcCallContext): Job => jobs.getOrCreate(call.metadata("buildkit-controlapi-buildid")[0]);
  return [
    unary(CONTROL.solve, (request, { signal }) =>
      solve(request, { backend, upgrade, jobs, job: jobs.getOrCreate(request.ref), signal }),
    ),
    streaming(CONTROL.status, async (call) => {
      const { progress } = jobs.getOrCreate((await singleMessage(call)).name);
      for await (const message of statusMessages(progress.read(call.signal))) await call.send(message);
    }),
    unary(BRIDGE.ping, () => PONG),
    unary(BRIDGE.plan, async (request, call) => ({
      plan: await makePlan(request, { backend, upgrade, jobs, job: jobOf(call), signal: call.signal }),
    })),
    // Evaluate asks for the steps to run now. They run before Solve returns, and Solve reports any failure.
    unary(BRIDGE.evaluate, () => ({})),
    unary(BRIDGE.return, (request, call) => {
      jobOf(call).returned.resolve(request);
      return {};
    }),
  ];
}

async function solve(request: SolveRequest, scope: Scope): Promise<SolveResponse> {
  const { job } = scope;
  if (job.state !== "named") throw invalid(`build ${job.ref} was already requested`);
  job.state = "solving";
  job.request.resolve(request);
  try {
    const plan = await awaitPlan(request, scope);
    const result = plan === undefined ? { imageId: "", tags: [] } : await build(plan, scope);
    job.ended.resolve(result);
    return { exported: result.imageId === "" ? {} : exportedOf(result) };
  } catch (error) {
    job.ended.resolve({ error });
    throw error;
  } finally {
    job.state = "ended";
    job.progress.end();
  }
}

/** Returns undefined if there is nothing to build, such as when buildx only probes the builder's capabilities. */
async function awaitPlan(request: SolveRequest, { job, signal }: Scope): Promise<PlanRequest | undefined> {
  if (request.frontend !== "" || request.definition.length > 0) return { ...request, cacheImports: [] };
  const { failure } = await abortable(job.returned.promise, signal);
  if (failure === undefined) return job.plan;
  throw new GrpcError(failure.code || STATUS.unknown, failure.message, excerptIn(failure));
}

async function makePlan(plan: PlanRequest, scope: Scope): Promise<Plan> {
  const { job, signal } = scope;
  if (plan.options["requestid"] === undefined) {
    job.plan = plan;
    for (const [, linked] of linkedJobs(plan, scope.jobs)) linked.isContext = true;
    return planOf(job);
  }
  const warnings: Warning[] = [];
  const progress = (event: BuildEvent): Promise<void> | undefined =>
    event.kind === "warning" ? void warnings.push(event) : job.progress.report(event, signal);
  await build(plan, scope, progress);
  return checkResult(warnings);
}

async function build(
  plan: PlanRequest,
  { backend, upgrade, jobs, job, signal }: Scope,
  progress: BuildRequest["progress"] = (event) => job.progress.report(event, signal),
): Promise<BuildResult> {
  if (plan.frontend !== "dockerfile.v0")
    throw invalid("tsswarm only builds Dockerfiles: LLB and other frontends are not supported");
  const request = await abortable(job.request.promise, signal);
  const session = await sessionsOf(backend, upgrade).find(request.session, signal);
  const client = { session, signal, spoolDir: backend.options.stateDir };
  const requested = readSolve(request, await withLinkedImages(plan, jobs, signal), client);
  const output = job.isContext === true && requested.output.kind === "cache" ? imageOutput([]) : requested.output;
  try {
    return await runBuild({ ...requested, output, progress }, { backend, request: upgrade }, signal);
  } catch (error) {
    throw withExcerpt(error);
  }
}

function exportedOf({ imageId, preview, pushedDigest, tags }: BuildResult): SolveResponse["exported"] {
  if (preview !== undefined) return { [PREVIEW]: JSON.stringify(preview) };
  return {
    "containerimage.config.digest": imageId,
    "containerimage.digest": pushedDigest ?? imageId,
    ...(tags.length > 0 && { "image.name": tags.map((tag) => fullReference(parseImageReference(tag))).join(",") }),
  };
}

/** The result of `docker build --check`: the builder's warnings in the format that buildx prints. */
function checkResult(found: readonly Warning[]): Plan {
  const locations = found.map(({ text, source }) => ({ text, ...sourceLocationOf(source) }));
  const warnings = locations.map(({ text, ranges }, sourceIndex) => ({
    ruleName: text,
    location: { sourceIndex, ranges },
  }));
  const sources = locations.map(({ info }) => ({ ...info, data: Buffer.from(info?.data ?? []).toString("base64") }));
  const metadata = {
    "result.json": Buffer.from(JSON.stringify({ warnings, sources })),
    "result.txt": Buffer.from(found.map(({ text }) => `${labeled(text)}\n`).join("")),
    "result.statuscode": Buffer.from(found.length === 0 ? "0" : "1"),
    version: Buffer.from("1.0.0"),
  };
  return Plan.create({ ref: {}, metadata });
}
