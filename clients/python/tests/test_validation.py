import unittest

from carillon import CarillonError, Item, RefusedRunsError
from carillon.testing import FakeCluster


class ValidationTest(unittest.TestCase):
    def test_a_fake_refuses_what_a_server_would_refuse_and_cannot_be_told_otherwise(self):
        for cluster in (FakeCluster(), FakeCluster(strict=True)):
            with self.assertRaisesRegex(CarillonError, "priority: 10"):
                cluster.client().queue("mail").enqueue(1, priority=10)

            self.assertEqual(cluster.enqueued(), [])
        self.assertRaisesRegex(ValueError, "remove the option strict", FakeCluster, strict=False)

    def test_a_fake_refuses_an_unknown_job_field_and_a_list_where_one_value_belongs(self):
        client = FakeCluster().client()

        self.assertRaisesRegex(CarillonError, "not a field of a job", client.put_job, "a", time_zone="UTC")
        self.assertRaisesRegex(CarillonError, "key: is a list", client.queue("mail").enqueue, [1], key=["a", "b"])

    def test_reading_an_omitted_result_raises_with_the_reason(self):
        cluster = FakeCluster()
        mail = cluster.client().queue("mail")
        mail.work(lambda is_set: {1} if is_set else None)

        with self.assertLogs("carillon"), self.assertRaisesRegex(CarillonError, "type set has no JSON form") as caught:
            mail.enqueue(True).result()

        self.assertEqual((caught.exception.code, cluster.enqueued()[0].state), ("result-omitted", "succeeded"))
        self.assertIsNone(mail.enqueue(False).result())

    def test_a_fake_accepts_the_valid_runs_of_a_list(self):
        cluster = FakeCluster()

        with self.assertRaises(RefusedRunsError) as caught:
            cluster.client().queue("mail").enqueue_many([1, Item(2, priority=10), 3])

        self.assertEqual((list(caught.exception.refused), cluster.payloads("mail")), ([1], [1, 3]))
