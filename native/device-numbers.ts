// Splits a device ID from stat(2) into its major and minor numbers (see makedev(3)).

export function deviceNumbers(device: bigint): { readonly major: number; readonly minor: number } {
  return { major: Number((device >> 8n) & 0xfffn), minor: Number((device & 0xffn) | ((device >> 12n) & 0xfff00n)) };
}
