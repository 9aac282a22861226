// The two numbers of a device, from the one that stat(2) tells (makedev(3)).

export function deviceNumbers(device: bigint): { readonly major: number; readonly minor: number } {
  return { major: Number((device >> 8n) & 0xfffn), minor: Number((device & 0xffn) | ((device >> 12n) & 0xfff00n)) };
}
