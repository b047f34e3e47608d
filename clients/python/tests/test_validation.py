import unittest

from carillon import Item, RefusedRunsError
from carillon.testing import FakeCluster


class ValidationTest(unittest.TestCase):
    def test_a_fake_only_warns_by_default(self):
        cluster = FakeCluster()

        with self.assertLogs("carillon", "WARNING") as logs:
            cluster.client().queue("mail").enqueue(1, priority=10)

        self.assertIn("priority: 10", logs.output[0])
        self.assertEqual(cluster.payloads("mail"), [1])

    def test_a_strict_fake_accepts_the_valid_runs_of_a_list(self):
        cluster = FakeCluster(strict=True)

        with self.assertRaises(RefusedRunsError) as caught:
            cluster.client().queue("mail").enqueue_many([1, Item(2, priority=10), 3])

        self.assertEqual((list(caught.exception.refused), cluster.payloads("mail")), ([1], [1, 3]))
