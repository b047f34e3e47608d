/** Reacts to confirmed damage to this server's stored state (decision 0024). */
import type { StateDamage } from '../../store/damage.ts';

export type DamageMessage = { readonly type: 'damaged' } & StateDamage;
