"""The tests of other projects that fail on Rukun, by reason. They still run, and must fail.

What AWS does is known from its documentation and from the responses that LocalStack records."""

MOTO = {
    "Rukun has one namespace for all regions.": [
        "test_create_queues_in_multiple_region"],
    "Rukun does not encrypt stored messages, so it rejects KmsMasterKeyId.": [
        "test_create_queue_kms"],
    "AWS rejects the attribute FifoQueue on a standard queue.": [
        "test_create_queue_with_different_attributes_fail", "test_create_fifo_queue_with_dlq"],
    "AWS rejects a MessageRetentionPeriod below 60 seconds.": [
        "test_message_retention_period"],
    "AWS accepts non-ASCII letters in attribute names.": [
        "test_message_with_invalid_attributes"],
    "AWS rejects a MessageDeduplicationId on a standard queue.": [
        "test_message_delay_is_more_than_15_minutes"],
    "AWS reports a batch entry without a MessageGroupId as InvalidParameterValue.": [
        "test_send_messages_to_fifo_without_message_group_id"],
    "AWS creates policies with the version 2008-10-17.": [
        "test_permissions"],
    "AWS returns a RedrivePolicy as JSON without spaces.": [
        "test_get_queue_attributes"],
    "AWS words the error message differently.": [
        "test_change_message_visibility_on_unknown_receipt_handle", "test_delete_message_errors",
        "test_remove_permission_errors"],
}

KOMBU = {
    "They expect the 404 of the GoAws emulator for a second delete, which succeeds on AWS.": [
        "test_ack_invalid_receipt_with_backoff[InvalidParameterValue]",
        "test_ack_invalid_receipt_with_backoff[ReceiptHandleIsInvalid]"],
}
