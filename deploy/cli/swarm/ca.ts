// `tsswarm swarm ca`: prints and rotates the root CA, and replaces the user CA.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { decodeLeniently } from "../../../proto/base/text-file.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import { RootRotation_Phase as Phase } from "../../../proto/gen/ca-rotation.ts";
import { type Cluster, NodeStatus_State, type RootCa } from "../../../proto/gen/objects.ts";
import type { ClusterSpec } from "../../../proto/gen/specs.ts";
import { hasCaughtUp, targetRoot } from "../../../proto/model/ca-rotation.ts";
import { nodeName } from "../../../proto/model/node.ts";
import { type NormalizedNode, normalizeCluster } from "../../../proto/model/objects.ts";
import { rotateCa } from "../../client/operations/swarm/ca.ts";
import { NO_CA } from "../../docker/json/swarm/unsupported.ts";
import { type Context, inform, print } from "../context.ts";
import { addUnsupportedFlags, validatedBy } from "../options.ts";
import { Screen } from "../screen.ts";
import { readContent } from "../secrets/content.ts";
import { changedCluster } from "./update.ts";

const NODES_SHOWN_MAX = 15;

const STEPS: Readonly<Record<number, string>> = {
  [Phase.TRUST]: "1/3 trusting the new root",
  [Phase.ISSUE]: "2/3 renewing certificates",
  [Phase.RETIRE]: "3/3 dropping the old root",
};

interface CaOptions {
  readonly rotate?: boolean;
  readonly rotateUserCa?: boolean;
  readonly caCert?: string;
  readonly caKey?: string;
  readonly certExpiry?: string;
  readonly detach?: boolean;
  readonly quiet?: boolean;
}

export function addCa(command: Command, context: Context): void {
  const ca = command.command("ca").description("Display and rotate the root CA");
  addUnsupportedFlags(ca, { "--external-ca <value>": NO_CA })
    .option("--rotate", "Replace the root CA, or wait for the rotation that is in progress")
    .option("--ca-cert <pem-file>", "Path to the PEM-formatted root CA certificate to rotate to (default: a new one)")
    .option("--ca-key <pem-file>", "Path to the PEM-formatted key of --ca-cert")
    .option(
      "--cert-expiry <duration>",
      "Validity period for node certificates (ns|us|ms|s|m|h) (default 2160h0m0s)",
      validatedBy(parseDuration),
    )
    .option("--rotate-user-ca", "Replace the CA of users' credentials, which ends all of them")
    .option("-d, --detach", "Exit immediately instead of waiting for the root rotation to converge")
    .option("-q, --quiet", "Suppress progress output")
    .action(async (options: CaOptions) => {
      checkFlags(options);
      if (options.rotateUserCa === true) await rotateUserCa(context);
      else if (options.rotate === true) await rotate(context, options);
      else await show(context);
    });
}

function checkFlags({ caCert, caKey, certExpiry, rotate: isRotating, rotateUserCa: isForUsers }: CaOptions): void {
  for (const [flag, value] of Object.entries({ "--ca-cert": caCert, "--ca-key": caKey, "--cert-expiry": certExpiry }))
    if (value !== undefined && isRotating !== true)
      throw invalid(`\`${flag}\` flag requires the \`--rotate\` flag to update the CA`);
  if ((caCert === undefined) !== (caKey === undefined))
    throw invalid("specify both --ca-cert and --ca-key, or neither");
  if (isRotating === true && isForUsers === true)
    throw invalid("conflicting options: run --rotate first, and --rotate-user-ca once it has finished");
}

async function show(context: Context): Promise<void> {
  const cluster = await (await context.control()).getCluster({}, { signal: context.signal });
  print(context, rootPem(cluster));
  if (cluster.rootCa?.rotation !== undefined)
    inform(context, "A rotation is in progress. `tsswarm swarm ca --rotate` shows its state and waits for it.");
}

async function rotate(context: Context, options: CaOptions): Promise<void> {
  const { certExpiry, detach = false, quiet = false } = options;
  const read = async (path: string | undefined, what: string): Promise<string> =>
    path === undefined ? "" : decodeLeniently(await readContent(context, path, { what, bytesMax: 16_384 })).trim();
  const caCertPem = await read(options.caCert, "CA certificate");
  const caKeyPem = await read(options.caKey, "CA key");
  const edit = certExpiry === undefined ? undefined : (spec: ClusterSpec) => changedCluster(spec, { certExpiry });
  const screen = new Screen(context);
  const { cluster, isChanged } = await rotateCa(context, { caCertPem, caKeyPem, edit, detach }, (event) => {
    if (event.kind === "resumed") inform(context, "A rotation is already in progress; no other is started.");
    else if (event.kind === "rotation" && !quiet) screen.show(progressLines(event.rootCa, event.nodes));
  });
  if (!isChanged) inform(context, "This certificate is already the root CA.");
  if (!quiet && !detach) print(context, rootPem(cluster));
  if (!isChanged) return;
  if (detach) inform(context, "When the rotation has finished, make a new backup with `tsswarm system backup`.");
  else
    inform(context, "The root CA and the join tokens were replaced. Make a new backup with `tsswarm system backup`.");
}

async function rotateUserCa(context: Context): Promise<void> {
  const { userNames } = await (await context.control()).rotateUserCa({}, { signal: context.signal });
  if (userNames.length === 0) {
    print(context, "There are no users, and therefore no user CA.");
    return;
  }
  print(context, "The user CA was replaced. Give each user a new credential:\n");
  for (const name of userNames) print(context, `    tsswarm user rotate ${name} > ${name}.context`);
}

function rootPem(cluster: Cluster): string {
  return Buffer.from(normalizeCluster(cluster).rootCa.caCertPem).toString().trim();
}

function progressLines(rootCa: RootCa, nodes: readonly NormalizedNode[]): readonly string[] {
  const digest = `desired root digest: ${targetRoot(rootCa).caDigest}`;
  const step = STEPS[rootCa.rotation?.phase ?? -1];
  if (step === undefined) return [digest, `rotated: ${nodes.length}/${nodes.length} nodes`];
  const waiting = nodes.filter((node) => !hasCaughtUp(node, rootCa));
  const lines = waiting.map((node) => `  ${nodeName(node)}: ${stateOf(node)}`).sort();
  const more = lines.length > NODES_SHOWN_MAX ? [`  and ${lines.length - NODES_SHOWN_MAX} more`] : [];
  return [
    digest,
    `${step}: ${nodes.length - waiting.length}/${nodes.length} nodes`,
    ...lines.slice(0, NODES_SHOWN_MAX),
    ...more,
  ];
}

function stateOf({ status }: NormalizedNode): string {
  if (status.state === NodeStatus_State.READY) return "in progress";
  return "not connected; start it, or remove it with `tsswarm node rm`";
}
