// Seeds that once failed, each with what it found. They are run before all others, for as long as they still lead there; a change of
// the simulator may lead them elsewhere.

export const REGRESSIONS: readonly number[] = [
  // A snapshot that a full disk cannot take was refused with the bare error of the disk.
  43, 74,
  // So was the opening of a log on a disk that is full, or that fails.
  61, 66,
  // Proposals that waited for the last fraction of a millisecond waited for ever: the clock of a slow machine rounds.
  4, 24,
  // A snapshot whose sender lost power held the place of every later one (a fault of the simulated network).
  685,
  // A network was removed between a service's leaving it and the return of its virtual address.
  953,
  // A service went back to a port that another took meanwhile, and people could not put it right (a fault of simulated people).
  1576,
  // A successor that ran was to move on before the task that it had followed was stopped.
  1934,
  // A new manager whose first leader died before it had sent the membership heard no later one.
  172,
];
