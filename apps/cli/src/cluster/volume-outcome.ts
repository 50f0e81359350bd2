/**
 * Tells what has become of a volume that no longer waits for its data. The cluster finishes a restore without the
 * client, and the user may act between two runs of `enxame restore --from`, so the cluster's records decide. Pure.
 */

export interface RestoredVolume {
  at: string;
  size: string;
}

export interface VolumeProgress {
  name: string;
  /** Saved before the restore is requested. */
  chosen?: RestoredVolume & { backupId: string; warnings: string[]; loss?: string | undefined };
  restored?: RestoredVolume | undefined;
  /** The volume needs no backup, and has none. */
  startsEmpty?: true;
  /** Where the command's output has been put, for the user to load. */
  dumpFile?: string;
}

export interface VolumeFacts {
  /** The backup that the volume's last restore used. Empty after an undo, and undefined if none is on record. */
  restoredBackupId: string | undefined;
  /** The cluster has backed the volume up since, and sees no sign of a loss. */
  isAccepted: boolean;
}

export interface VolumeOutcome {
  restored: RestoredVolume | undefined;
  notes: string[];
  problems: string[];
}

export function outcomeOf(
  { name, chosen, restored, startsEmpty, dumpFile }: VolumeProgress,
  { restoredBackupId, isAccepted }: VolumeFacts,
  isRehearsal = false,
): VolumeOutcome {
  // The cluster drops its records when the target's address changes.
  const usedId = restoredBackupId ?? (restored && chosen?.backupId);
  if (chosen !== undefined && chosen.backupId === usedId)
    return {
      restored: { at: chosen.at, size: chosen.size },
      notes: [
        ...chosen.warnings.map((text) => `${text[0]!.toUpperCase()}${text.slice(1)}.`),
        ...(chosen.loss !== undefined && isAccepted ? [chosen.loss] : []),
      ],
      problems: chosen.loss === undefined || isAccepted ? [] : [chosen.loss],
    };
  // The stored progress may lack `chosen`.
  if (chosen === undefined && restored !== undefined) return { restored, notes: [], problems: [] };
  const only = (note: string): VolumeOutcome => ({ restored: undefined, notes: [note], problems: [] });
  if (restoredBackupId === '') return only(`Volume ${name} was given earlier data of this machine by hand.`);
  if (restoredBackupId !== undefined)
    return only(`Volume ${name} was restored by hand, from backup ${restoredBackupId.slice(0, 8)}.`);
  if (startsEmpty)
    return only(`Volume ${name} starts empty: it has no backup, and its services say that it needs none.`);
  if (dumpFile !== undefined && isAccepted)
    return only(`The dump of volume ${name} was loaded by hand, or given up.`);
  // A rehearsal makes no backup that could show the loaded data.
  if (dumpFile !== undefined && isRehearsal)
    return only(
      `Volume ${name} was started empty. A rehearsal cannot tell whether you have loaded ${dumpFile}, so check its data yourself.`,
    );
  if (dumpFile !== undefined)
    return {
      restored: undefined,
      notes: [],
      problems: [
        `Volume ${name} was started empty, and no backup shows yet that its dump was loaded. Load ${dumpFile} if you have not done so, then run: enxame volume backup ${name}`,
      ],
    };
  return only(
    `Volume ${name} was not restored from a backup: it was given up, or given other data, by hand.`,
  );
}
