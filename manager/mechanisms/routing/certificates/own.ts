// Users' own certificates, which routes name as secrets: reads them, and checks routes and new versions of secrets.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { decodeLeniently } from "../../../../proto/base/text-file.ts";
import { type WarningText, asWarning, labeled } from "../../../../proto/base/warning.ts";
import { type RouteConfig, RouteConfig_Tls } from "../../../../proto/gen/route-specs.ts";
import { DEFAULT_HOST } from "../../../../proto/model/routes/hosts.ts";
import { clusterRoutesOf, routeName, routesOf } from "../../../../proto/model/routes/routes.ts";
import { versionId } from "../../../../proto/model/secrets/files.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type Bundle, type BundleProblem, covers, readBundle } from "./bundle.ts";
import { chainWarning } from "./chain.ts";

export type SecretView = Pick<ReadTx, "secrets" | "fileVersions">;
type OwnRoute = Pick<RouteConfig, "certSecret" | "keySecret" | "hosts" | "path">;

/** The owner of the routes that have no service, in place of a service ID. */
export const CLUSTER = "cluster";
/** Allows for a CA whose clock is ahead. */
const CLOCK_SKEW_MS = 300_000;

/**
 * Throws InvalidArgument unless the route's secrets hold a usable certificate for all its hosts. Call it only for a new
 * or changed route with TLS_SECRET: a renewal that is half done must not block other updates of the service.
 */
export function checkOwnCertificate(view: SecretView, route: OwnRoute): void {
  const found = readOwn(view, route);
  if (found.kind !== "bundle") throw invalid(`invalid route ${routeName(route)}: ${found.reason}`);
}

/**
 * Checks the current version of a secret against the routes that use it. Throws InvalidArgument, except for a
 * certificate and key in two secrets that do not match, because they cannot be replaced at once. Returns warnings.
 */
export function checkRenewal(view: ReadTx, secretName: string, now: UnixMs): readonly WarningText[] {
  const warnings = new Set<WarningText>();
  const routes = allRoutes(view).filter((route) => usesSecret(route, secretName));
  for (const [first, ...others] of Map.groupBy(routes, (route) => ownOrigin(view, route)).values()) {
    if (first === undefined) continue;
    const route = { ...first, hosts: [first, ...others].flatMap(({ hosts }) => hosts) };
    const found = readOwn(view, route);
    const reason = found.kind === "bundle" ? whyNotCurrent(found, now) : found.reason;
    const warning = ownWarning(route, found);
    if (warning !== undefined) warnings.add(warning);
    if (reason === undefined) continue;
    const other = secretNames(route).find((name) => name !== secretName.toLowerCase());
    if (other === undefined || !(found.kind === "mismatch" || contentOf(view, other)?.data.length === 0))
      throw invalid(`the new version cannot serve route ${routeName(route)}: ${reason}`);
    warnings.add(
      asWarning("certificate-pair", `${reason}; routers keep their certificate until you also set secret ${other}`),
    );
  }
  return [...warnings];
}

/** Reads the current versions of the route's secrets. */
export function readOwn(view: SecretView, route: OwnRoute): Bundle | BundleProblem {
  const names = secretNames(route);
  const texts: string[] = [];
  for (const name of names) {
    const version = contentOf(view, name);
    if (version === undefined) return { kind: "invalid", reason: `secret not found: ${name}` };
    if (version.templateDriver !== "") return { kind: "invalid", reason: `secret ${name} is a template` };
    if (version.data.length === 0)
      return { kind: "invalid", reason: `secret ${name} was not in the backup: run \`tsswarm secret set ${name}\`` };
    texts.push(decodeLeniently(version.data));
  }
  const [chain = "", key = chain] = texts;
  const found = readBundle({ chain, key });
  const where = `in secret ${names.join(" and ")}`;
  if (found.kind === "invalid") return { ...found, reason: `${where}, ${found.reason}` };
  const candidates = found.kind === "bundle" ? [found.leaf] : found.certificates;
  const missing = route.hosts.find(
    (host) => host !== DEFAULT_HOST && !candidates.some((certificate) => covers(certificate, host)),
  );
  if (missing !== undefined)
    return { kind: "invalid", reason: `${where}, the certificate's subject alternative names do not cover ${missing}` };
  return found.kind === "bundle" ? found : { ...found, reason: `${where}, ${found.reason}` };
}

/** Why clients may reject what `readOwn` found. */
export function ownWarning({ certSecret }: OwnRoute, found: Bundle | BundleProblem): WarningText | undefined {
  const warning = found.kind === "bundle" ? chainWarning(found.leaf, found.certificates) : undefined;
  return warning && labeled(warning, `incomplete certificate chain in secret ${certSecret}`);
}

export function whyNotCurrent({ expiresAtMs, notBeforeMs }: Bundle, now: UnixMs): string | undefined {
  if (expiresAtMs <= now) return `the certificate expired at ${new Date(expiresAtMs).toISOString()}`;
  if (notBeforeMs <= now + CLOCK_SKEW_MS) return undefined;
  return `the certificate is not valid before ${new Date(notBeforeMs).toISOString()}`;
}

/** Changes whenever the content that `readOwn` reads may have. */
export function ownOrigin(view: SecretView, route: OwnRoute): string {
  return `secret ${secretNames(route)
    .map((name) => contentOf(view, name)?.id ?? name)
    .join(" ")}`;
}

export function usesSecret(route: RouteConfig, secretName: string): boolean {
  return route.tls === RouteConfig_Tls.SECRET && secretNames(route).includes(secretName.toLowerCase());
}

export function clusterRoutes(view: Pick<ReadTx, "clusters">): readonly RouteConfig[] {
  return clusterRoutesOf(view.clusters.all()[0]?.spec.router);
}

function allRoutes(view: ReadTx): readonly RouteConfig[] {
  const routes = view.services.all().flatMap(({ pendingDelete, spec }) => (pendingDelete ? [] : routesOf(spec)));
  return [...routes, ...clusterRoutes(view)];
}

function secretNames({ certSecret, keySecret }: OwnRoute): readonly string[] {
  return [...new Set([certSecret, keySecret || certSecret].map((name) => name.toLowerCase()))];
}

function contentOf(view: SecretView, name: string): ReturnType<SecretView["fileVersions"]["get"]> {
  const [file] = view.secrets.byName(name);
  return file && view.fileVersions.get(versionId({ id: file.id, version: file.current }));
}
