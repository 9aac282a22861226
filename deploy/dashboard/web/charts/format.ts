// Short forms of usage for meters, legends and axes.

import { plural } from "../../../../proto/base/text.ts";

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export function numberText(value: number): string {
  return String(value >= 100 ? Math.round(value) : Number(value.toPrecision(3)));
}

export function bytesText(bytes: number): string {
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${power === 0 ? Math.round(bytes) : numberText(bytes / 1024 ** power)} ${UNITS[power] ?? ""}`;
}

export function rateText(bytes: number): string {
  return `${bytesText(bytes)}/s`;
}

export function percentText(share: number): string {
  return `${numberText(Number((share * 100).toFixed(2)))}%`;
}

/** "1 node", "2 nodes" */
export function countText(count: number, noun: string): string {
  return `${count.toLocaleString("en")} ${plural(count, noun)}`;
}
