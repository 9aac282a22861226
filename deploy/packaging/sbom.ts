// The CycloneDX bill of materials in each package. Components are named as vulnerability databases name them.

import { readFileSync } from "node:fs";
import { VERSION } from "../version.ts";

export const SBOM_FILE_NAME = "sbom.cdx.json";

export interface Component {
  readonly type: "application" | "library";
  readonly name: string;
  readonly version: string;
  readonly purl: string;
  readonly cpe?: string;
  readonly licenses?: readonly [{ readonly expression: string }];
}

export function npmComponent({
  name,
  version,
  license,
}: Readonly<Record<"name" | "version" | "license", string>>): Component {
  const purl = `pkg:npm/${name.replace("@", "%40")}@${encodeURIComponent(version)}`;
  const component: Component = {
    type: "library",
    name,
    version,
    purl,
    ...(license && { licenses: [{ expression: license }] }),
  };
  if (!name.startsWith("node-linux-")) return component;
  // Advisories name Node by its CPE, and never by the npm package that carries the binary.
  const cpe = `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`;
  return { ...component, type: "application", name: "node", purl: `pkg:generic/node@${version}`, cpe };
}

/** Debian tracks vulnerabilities by source package and release. `distro` is a release such as "debian-13". */
export function debianComponent({
  name,
  version,
  distro,
}: Readonly<Record<"name" | "version" | "distro", string>>): Component {
  const path = `${distro.replace(/-.*/, "")}/${encodeURIComponent(name)}@${encodeURIComponent(version)}`;
  return { type: "library", name, version, purl: `pkg:deb/${path}?arch=source&distro=${distro}` };
}

/** Has no timestamp or serial number, so that packages are reproducible. */
export function formatSbom(packageName: string, components: readonly Component[]): string {
  const licenses = [{ expression: "Apache-2.0" }];
  const sbom = {
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    version: 1,
    metadata: { component: { type: "application", name: packageName, version: VERSION, licenses } },
    components: [...new Map(components.map((each) => [each.purl, each])).values()],
  };
  return `${JSON.stringify(sbom, undefined, 2)}\n`;
}

export function readSbom(path: string): readonly Component[] {
  return (JSON.parse(readFileSync(path, "utf8")) as { readonly components: readonly Component[] }).components;
}
