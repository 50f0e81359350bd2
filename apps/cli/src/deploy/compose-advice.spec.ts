import { expect } from 'chai';
import { inComposeTerms } from './compose-advice.js';

describe('advice during a deployment', () => {
  it('names Compose keys instead of the flags of docker service', () => {
    for (const [advice, expected = advice] of [
      [
        'docker service update --health-start-period 60s a_web',
        'change healthcheck.start_period in the Compose file',
      ],
      [
        'docker service update --publish-rm TARGET --publish-add NEW_PORT:TARGET a_web',
        'change ports in the Compose file',
      ],
      ['docker service update --with-registry-auth a_web', 'enxame deploy --with-registry-auth'],
      ['Check the tag, and correct them with --image', 'Check the tag, and correct them in the Compose file'],
      ['Set --reserve-memory', 'Set deploy.resources.reservations.memory'],
      ['docker node update --label-add KEY=VALUE NODE'],
      ['enxame logs a_web --tail 50'],
    ])
      expect(inComposeTerms(advice!)).to.equal(expected);
  });
});
